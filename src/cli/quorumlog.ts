#!/usr/bin/env node
import { runMain } from "./command/main.ts";
import { quorumlogTable } from "./quorumlog-table.ts";

await runMain(quorumlogTable);
