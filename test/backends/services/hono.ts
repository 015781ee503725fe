import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { logger } from "hono/logger";

const app = new Hono().use(logger());
app.get("/", (context) => context.text("ok"));
serve({ fetch: app.fetch, port: 3000 });
