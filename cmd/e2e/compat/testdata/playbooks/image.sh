# shellcheck shell=sh
# Writes the archive of an image without layers, which needs no Docker.
set -e
cd "$(mktemp -d)"
echo '{"os": "linux", "architecture": "amd64"}' >config.json
echo '[{"Config": "config.json"}]' >manifest.json
tar -cf "$ORCH_IMAGE_ARCHIVE" manifest.json config.json
