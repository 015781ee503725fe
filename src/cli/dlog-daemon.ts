#!/usr/bin/env node
import * as path from "node:path";
import { root } from "../prod/platform/process/invocation.ts";
import { type DaemonService, daemonTable } from "./command/daemon.ts";
import { home } from "./command/home.ts";
import { runMain } from "./command/main.ts";

const services: readonly DaemonService[] = [
  {
    name: "zookeeper",
    about: "a metadata server: start zookeeper FILE",
    port: { variable: "SERVICE_PORT", fallback: "0" },
  },
  {
    name: "bookie",
    about: "a bookie: start bookie --conf FILE [--readonly]; set SERVICE_PORT to run several",
    port: { variable: "SERVICE_PORT", fallback: "0" },
  },
  {
    name: "writeproxy",
    about: "a write proxy, configured by the WP_ variables; set WP_SERVICE_PORT to run several",
    port: { variable: "WP_SERVICE_PORT", fallback: "4181" },
  },
];

const program = path.join(root, "dist/cli/dlog.js");
await runMain(daemonTable({ services, program, home: home(), environment: process.env }));
