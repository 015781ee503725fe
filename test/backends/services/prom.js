import client from "prom-client";
import { serve } from "./serve.js";

client.collectDefaultMetrics();
serve(async () => `ok ${await client.register.metrics()}`);
