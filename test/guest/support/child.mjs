import { runPlan } from "../../../dist/guest/run/run.js";

process.on("message", async (request) => process.send(await runPlan(request)));
