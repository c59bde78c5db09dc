package version

import (
	"os"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBinaryShowsItsBuild(t *testing.T) {
	path, err := os.Executable()
	require.NoError(t, err)
	self, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, Release, Current().Release)
	require.Equal(t, Current(), Of(self))
	require.Zero(t, Of([]byte("#!/bin/sh\n")))
}

func TestString(t *testing.T) {
	built := func(modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: "5521930abcdef"}, {Key: "vcs.modified", Value: modified},
		}}
	}
	require.Equal(t, Release, newBuild([]byte(mark), nil).String())
	require.Equal(t, Release+"+5521930", newBuild([]byte(mark), built("false")).String())
	require.Equal(t, Release+"+5521930.modified", newBuild([]byte(mark), built("true")).String())
	require.Equal(t, "5521930", newBuild(nil, built("false")).String())
}
