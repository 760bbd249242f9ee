# shellcheck shell=bash
# A real SeaweedFS on loopback, for the suite `store`. Sourced by ./test, whose exit stops the server.

start_seaweedfs() {
  local prefix=$KUBEWRIGHT_LAB_DIR/cache/seaweedfs data=$PWD/target/seaweedfs
  command -v micromamba >/dev/null || refuse "SeaweedFS comes from conda-forge" "install micromamba"
  [ -x "$prefix/bin/weed" ] || micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$prefix" seaweedfs=4.18
  rm -rf "$data" && mkdir "$data"
  # Each test has its own bucket, and each bucket its own volumes.
  beside target/seaweedfs.log env AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test AWS_EC2_METADATA_DISABLED=true "$prefix/bin/weed" server \
    -dir="$data" -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=16 -volume.max=1000 -s3
  export KUBEWRIGHT_TEST_S3_ENDPOINT=http://127.0.0.1:8333
  curl --silent --output /dev/null --noproxy '*' --retry 90 --retry-delay 1 --retry-connrefused "$KUBEWRIGHT_TEST_S3_ENDPOINT" ||
    refuse "SeaweedFS does not start" "cat target/seaweedfs.log"
}
