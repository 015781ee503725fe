#!/bin/sh
# Starts and stops services as daemons, from any directory: dlog-daemon.sh start|stop SERVICE [arguments]
here=$(CDPATH= cd -- "$(dirname -- "$(readlink -f -- "$0")")/.." && pwd) || exit 70
if [ -f "$here/scripts/build.mjs" ] && [ -d "$here/src" ]; then
  sh "$here/scripts/build-if-changed.sh" || exit 70
fi
# An installed package keeps the user's files outside node_modules, as src/cli/command/home.ts does.
case $here in
  */node_modules/*) home=${QUORUMLOG_HOME:-$HOME/.quorumlog} ;;
  *) home=${QUORUMLOG_HOME:-$here} ;;
esac
conf=$home/conf
[ -f "$conf/dlogenv.sh" ] || conf=$here/conf
if [ -f "$conf/dlogenv.sh" ]; then
  # Variables that are already set take precedence.
  environment=$(export -p)
  DL_HOME=${conf%/conf}
  set -a
  . "$conf/dlogenv.sh"
  set +a
  eval "$environment"
fi
exec node "$here/dist/cli/dlog-daemon.js" "$@"
