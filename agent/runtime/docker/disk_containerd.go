package docker

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/docker/docker/api/types/system"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	defaultContainerdRoot = "/var/lib/containerd"
	containerdTimeout     = time.Second
)

// findImageFolders returns the one or two folders that hold a daemon's images. The containerd store is outside of
// Docker's data folder unless Docker has started containerd itself, and only containerd knows where it is.
func (r *Runtime) findImageFolders(ctx context.Context, is traits, info system.Info) [2]string {
	if !is.containerd || is.rootless || is.elsewhere || is.desktop || !r.isLocal() {
		return [2]string{is.root}
	}
	folders, err := askContainerd(ctx, info)
	if err != nil {
		folders = [2]string{is.root, defaultContainerdRoot}
		r.guessedFolders.Do(func() {
			r.log.Warn("cannot ask containerd where it stores images; measuring the usual folders",
				"folders", folders, "error", err)
		})
	}
	return folders
}

// askContainerd returns the folders of the packed and the unpacked layers, which containerd's plugins export as "root".
// The messages are in github.com/containerd/containerd, api/services/introspection/v1/introspection.proto. Reading
// four fields by number saves depending on containerd's client and on gRPC's.
func askContainerd(ctx context.Context, info system.Info) (folders [2]string, err error) {
	if info.Containerd == nil {
		return folders, errors.New("this version of Docker doesn't report its address")
	}
	ctx, cancel := context.WithTimeout(ctx, containerdTimeout)
	defer cancel()
	transport := &http.Transport{
		Protocols: new(http.Protocols), DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: containerdTimeout}).DialContext(ctx, "unix", info.Containerd.Address)
		},
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	response, err := connect.NewClient[emptypb.Empty, emptypb.Empty](&http.Client{Transport: transport},
		"http://containerd/containerd.services.introspection.v1.Introspection/Plugins", connect.WithGRPC(),
	).CallUnary(ctx, connect.NewRequest(&emptypb.Empty{}))
	if err != nil {
		return folders, err
	}
	const plugins, pluginType, pluginID, exports, key, value = 1, 1, 2, 5, 1, 2
	for _, encoded := range fieldsOf(string(response.Msg.ProtoReflect().GetUnknown()))[plugins] {
		plugin := fieldsOf(encoded)
		for _, encoded := range plugin[exports] {
			switch export := fieldsOf(encoded); {
			case !slices.Contains(export[key], "root") || len(export[value]) == 0:
			case slices.Contains(plugin[pluginType], "io.containerd.content.v1"):
				folders[0] = export[value][0]
			case slices.Contains(plugin[pluginID], info.Driver):
				folders[1] = export[value][0]
			}
		}
	}
	if folders[0] == "" {
		return folders, errors.New("it reports no content store")
	}
	return folders, nil
}

// fieldsOf returns the strings and messages in an encoded message, up to the first field that is malformed.
func fieldsOf(message string) map[protowire.Number][]string {
	all := map[protowire.Number][]string{}
	for rest := []byte(message); ; {
		number, kind, length := protowire.ConsumeField(rest)
		if length < 0 {
			return all
		}
		if kind == protowire.BytesType {
			value, _ := protowire.ConsumeString(rest[protowire.SizeTag(number):])
			all[number] = append(all[number], value)
		}
		rest = rest[length:]
	}
}
