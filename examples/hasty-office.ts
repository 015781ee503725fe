// The ticket office with a bug: nodes send promises before they are durable. Some seeds find it:
//   npm run sim -- --scenario dist/examples/hasty-office.js --seeds 1..20
import type { CreateNode, CreateWorkload, Scenario } from "quorumlog/sim";
import * as office from "./ticket-office.ts";

export const scenario: Scenario = { ...office.scenario, name: "hasty-office" };
export const createNode: CreateNode = (place, ports) => office.createNode({ ...place, hasty: true }, ports);
export const createWorkload: CreateWorkload = office.createWorkload;
