#!/bin/bash
# What a user types in a project that has installed the package. package-check.mjs runs it there, without root.
# Usage: installed-session.sh PART...; the parts are the functions below. BASE_PORT moves the ports of `dev`.
set -euo pipefail
project=$PWD
trap 'echo "failed at line $LINENO: $BASH_COMMAND" >&2' ERR
set -E
[ "$(id -u)" != 0 ]
[ ! -w node_modules/quorumlog ]

# prints PATTERN COMMAND...: the command succeeds and prints a match.
prints() {
  local output
  output=$("${@:2}" 2>&1) && grep -Eq -- "$1" <<<"$output" && return
  echo "${*:2} failed or did not print $1: $output" >&2
  return 1
}

# eventually COMMAND...: repeats the command until it succeeds.
eventually() {
  local deadline=$((SECONDS + 120))
  until "$@" 2>/dev/null; do
    [ $SECONDS -lt $deadline ] || { "$@"; return; }
    sleep 0.2
  done
}

commands() {
  for name in quorumlog dlog dlog-daemon.sh dlog-runner mqadmin mqbroker mqnamesrv mqproxy mqshutdown fast-try.sh; do
    prints '^[0-9]+\.[0-9]+\.[0-9]+(-dev)?\+[0-9a-f]{7}$' "node_modules/.bin/$name" --version
  done
  prints PASS npx quorumlog sim --seed 42 --scenario failover
  prints PASS npx quorumlog sim --scenario node_modules/quorumlog/dist/examples/ticket-office.js
  prints 'dist/core/raft/transfer.js: [0-9].*never called: .*beginTransfer' \
    npx quorumlog sim --coverage raft/transfer.ts --scenario kill-leader --duration 1s
}

dev() (
  PATH=$project/node_modules/.bin:$PATH
  quorumlog dev ${BASE_PORT:+--base-port "$BASE_PORT"} >"$HOME/dev.out" 2>&1 &
  pid=$!
  trap 'kill $pid 2>/dev/null && wait $pid && exit 1; cat "$HOME/dev.out"' EXIT
  eventually grep -q "Ctrl-C stops" "$HOME/dev.out"
  # The hints name the command as it was called.
  grep -q '^  quorumlog log append hello$' "$HOME/dev.out"
  eval "$(grep '^  export ' "$HOME/dev.out" || true)"
  prints 'index 1' quorumlog log append one
  quorumlog stream create s
  quorumlog stream append s two
  prints '1:0:0 +two' quorumlog stream tail s
  prints 'with 1 entry' quorumlog ledger create three
  quorumlog topic create t
  quorumlog topic send t four
  prints ':0 +four' quorumlog topic tail t
  prints 'Safe to stop' quorumlog status --safe-to-stop n0 --watch
  if [ -n "${RUN_MANUAL:-}" ]; then
    (cd node_modules/quorumlog; sed -n '/^```sh$/,/^```$/{/^```/!p;}' docs/reference/commands.md | bash -ex)
  fi
  trap - EXIT
  kill $pid
  wait $pid
)

# Without `init`, the linked commands keep their files in the user's home directory.
daemon() {
  printf 'dataDir=%s\nclientPort=2181\n' "$HOME/zk" >"$HOME/zoo.cfg"
  node_modules/.bin/dlog-daemon.sh start zookeeper "$HOME/zoo.cfg"
  [ -s "$HOME/.quorumlog/pids/dlog-zookeeper-0.pid" ]
  prints 'Shutdown completed' node_modules/.bin/dlog-daemon.sh stop zookeeper
}

# The commands of DistributedLog's cluster guide.
streams_guide() (
  node_modules/.bin/quorumlog init "$HOME/guide"
  cd "$HOME/guide"
  export DL_HOME=$PWD
  bin=./distributedlog-service/bin conf=$DL_HOME/distributedlog-service/conf
  runner=./distributedlog-tutorials/distributedlog-basic/bin/runner
  path=/messaging/distributedlog/mynamespace
  uri=distributedlog://127.0.0.1:2181$path
  cp "$conf/zookeeper.conf.template" "$conf/zookeeper.conf"
  mkdir -p /tmp/data/zookeeper/txlog
  echo 1 >/tmp/data/zookeeper/myid
  $bin/dlog-daemon.sh start zookeeper "$conf/zookeeper.conf"
  printf "create %s ''\n" /messaging /messaging/bookkeeper /messaging/bookkeeper/ledgers | $bin/dlog zkshell localhost:2181
  for n in 1 2 3; do
    sed "s/3181/318$n/; s/9001/900$n/; s#/bk/#/bk-$n/#" "$conf/bookie.conf.template" >"$conf/bookie-$n.conf"
  done
  echo Y | BOOKIE_CONF=$conf/bookie-1.conf $bin/dlog bkshell metaformat
  for n in 1 2 3; do
    BOOKIE_CONF=$conf/bookie-$n.conf $bin/dlog bkshell bookieformat
    SERVICE_PORT=318$n $bin/dlog-daemon.sh start bookie --conf "$conf/bookie-$n.conf"
  done
  prints pong curl -s localhost:9001/ping
  prints 'Created binding' $bin/dlog admin bind -dlzr 127.0.0.1:2181 -dlzw 127.0.0.1:2181 -s 127.0.0.1:2181 \
    -bkzr 127.0.0.1:2181 -l /messaging/bookkeeper/ledgers -i false -r true -c $uri
  WP_SHARD_ID=1 WP_SERVICE_PORT=4181 WP_STATS_PORT=20001 $bin/dlog-daemon.sh start writeproxy
  [ -s pids/dlog-writeproxy-4181.pid ]
  echo Y | $bin/dlog tool create -u $uri -r stream- -e 0-10
  $runner run com.twitter.distributedlog.basic.MultiReader $uri stream-0,stream-1 >read.out &
  reader=$!
  $runner run com.twitter.distributedlog.basic.RecordGenerator "zk!127.0.0.1:2181!$path/.write_proxy" stream-0 100 &
  eventually grep -q 'from stream stream-0' read.out
  kill $reader $!
  wait
  WP_SERVICE_PORT=4181 $bin/dlog-daemon.sh stop writeproxy
  for n in 1 2 3; do prints 'Shutdown completed' env SERVICE_PORT=318$n $bin/dlog-daemon.sh stop bookie; done
  $bin/dlog-daemon.sh stop zookeeper
)

# The commands of RocketMQ's quick deployment.
brokers_guide() (
  node_modules/.bin/quorumlog init "$HOME/guide"
  cd "$HOME/guide"
  sh bin/dledger/fast-try.sh start
  eventually prints 'RaftNode00 +0 +127' sh bin/mqadmin clusterList -n 127.0.0.1:9876
  sh bin/dledger/fast-try.sh stop
  nohup sh bin/mqbroker -c conf/dledger/broker-n0.conf >nohup.out 2>&1 &
  eventually grep -q 'serves on port' nohup.out
  prints 'Send shutdown request' bin/mqshutdown broker
  wait $!
)

for part in "$@"; do "$part"; done
