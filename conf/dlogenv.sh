# Variables for the services that bin/dlog-daemon.sh starts. Variables that are already set take precedence.
# DL_HOME is the parent of this directory.

# The directories of the daemons' pid files and logs.
#DLOG_PID_DIR=$DL_HOME/pids
#DLOG_LOG_DIR=$DL_HOME/logs

# How many seconds a service may take to start, and to stop.
#DLOG_START_TIMEOUT=300
#DLOG_STOP_TIMEOUT=30

# Distinguishes several instances of one service on this machine.
#SERVICE_PORT=0

# A write proxy's namespace, configuration file, ports and shard id.
#WP_NAMESPACE=distributedlog://127.0.0.1:2181/messaging/distributedlog/mynamespace
#WP_CONF_FILE=$DL_HOME/conf/write_proxy.conf
#WP_SERVICE_PORT=4181
#WP_STATS_PORT=9000
#WP_SHARD_ID=0
