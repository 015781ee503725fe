#!/usr/bin/env node
import * as path from "node:path";
import type { DaemonService } from "./command/daemon.ts";
import { daemonCommand } from "./command/daemon.ts";
import { root } from "./command/invocation.ts";

const services: readonly DaemonService[] = [
  { name: "zookeeper", port: { variable: "SERVICE_PORT", fallback: "0" } },
  { name: "bookie", port: { variable: "SERVICE_PORT", fallback: "0" } },
  { name: "writeproxy", port: { variable: "WP_SERVICE_PORT", fallback: "4181" } },
];

const program = path.join(root, "dist/cli/dlog.js");
const setup = { services, program, home: root, environment: process.env };
process.exitCode = await daemonCommand(process.argv.slice(2), setup);
