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
func (r *Runtime) findImageFolders(ctx context.Context, daemon traits, info system.Info) [2]string {
	if !daemon.containerd || daemon.rootless || !r.sharesHost(daemon) {
		return [2]string{daemon.root}
	}
	folders, err := queryContainerd(ctx, info)
	if err != nil {
		folders = [2]string{daemon.root, defaultContainerdRoot}
		r.guessedFolders.Do(func() {
			r.log.Warn("cannot ask containerd where it stores images; measuring the usual folders",
				"folders", folders, "error", err)
		})
	}
	return folders
}

// queryContainerd returns the folders of the packed and the unpacked layers, which containerd's plugins export as
// "root". The messages are in github.com/containerd/containerd, api/services/introspection/v1/introspection.proto.
// Reading four fields by number saves depending on containerd's client and on gRPC's.
func queryContainerd(ctx context.Context, info system.Info) (folders [2]string, err error) {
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
	return parseFolders(string(response.Msg.ProtoReflect().GetUnknown()), info.Driver)
}

// These are the numbers of the fields in containerd's messages.
const (
	fieldPlugins = 1 // PluginsResponse.plugins
	fieldType    = 1 // Plugin.type
	fieldID      = 2 // Plugin.id
	fieldExports = 5 // Plugin.exports, which is a map
	fieldKey     = 1 // of an entry in any map
	fieldValue   = 2
)

// parseFolders returns the folders of the content store and of a snapshotter from an encoded PluginsResponse.
func parseFolders(response, snapshotter string) (folders [2]string, err error) {
	for _, encoded := range fieldsOf(response)[fieldPlugins] {
		plugin := fieldsOf(encoded)
		for _, encoded := range plugin[fieldExports] {
			export := fieldsOf(encoded)
			if !slices.Contains(export[fieldKey], "root") || len(export[fieldValue]) == 0 {
				continue
			}
			root := export[fieldValue][0]
			if slices.Contains(plugin[fieldType], "io.containerd.content.v1") {
				folders[0] = root
			} else if slices.Contains(plugin[fieldID], snapshotter) {
				folders[1] = root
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
