package keyfiles

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
)

var backup = `{"orch_backup":3,"cluster":"prod","index":7,"data_key":"a2V5"}` + "\n" + strings.Repeat("state", 1<<15)

func TestBackupOpensWithItsKeyAlone(t *testing.T) {
	key, other := restic.NewKey(), restic.NewKey()
	var file bytes.Buffer
	require.NoError(t, EncryptBackup(&file, strings.NewReader(backup), key, "prod.recovery-key"))
	require.NotContains(t, file.String(), "a2V5")
	require.NotContains(t, file.String(), "statestate")
	require.True(t, IsOwn(file.Bytes()))

	plain, err := DecryptBackup(file.Bytes(), other, key)
	require.NoError(t, err)
	require.Equal(t, backup, string(plain))
	_, err = DecryptBackup(file.Bytes(), other)
	require.ErrorContains(t, err, `"prod.recovery-key": name that file with --key`)
	_, err = DecryptBackup(file.Bytes()[:file.Len()-1], key)
	require.ErrorContains(t, err, "damaged or incomplete")
}

func TestUnencryptedBackupNeedsNoKey(t *testing.T) {
	plain, err := DecryptBackup([]byte(backup))
	require.NoError(t, err)
	require.Equal(t, backup, string(plain))
}

func TestInterruptedBackupDoesNotOpen(t *testing.T) {
	key, lost := restic.NewKey(), errors.New("connection lost")
	var file bytes.Buffer
	from := io.MultiReader(strings.NewReader(backup), iotest.ErrReader(lost))
	require.ErrorIs(t, EncryptBackup(&file, from, key, "key"), lost)
	_, err := DecryptBackup(file.Bytes(), key)
	require.ErrorContains(t, err, "damaged or incomplete")
}

func TestOnlyOwnFormatsAreKeys(t *testing.T) {
	const pem = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"
	for _, own := range []string{backup, PEMHead + pem, string(restic.KeyFile{Key: restic.NewKey()}.Text())} {
		require.True(t, IsOwn([]byte(own)), own)
	}
	for _, other := range []string{"", pem, "key: ORCH-1", `{"credentials": {}, "key": "k"}`, "// " + BackupStart} {
		require.False(t, IsOwn([]byte(other)), other)
	}
}
