#!/bin/sh
# Starts and stops a name server and three brokers on this machine: fast-try.sh start|stop
here=$(CDPATH= cd -- "$(dirname -- "$(readlink -f -- "$0")")/../.." && pwd) || exit 70
if [ -f "$here/scripts/build.mjs" ] && [ -d "$here/src" ]; then
  sh "$here/scripts/build-if-changed.sh" || exit 70
fi
exec node "$here/dist/cli/mq.js" fast-try "$@"
