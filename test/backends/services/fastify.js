import Fastify from "fastify";

const loggers = {
  default: async () => true,
  transport: async () => ({ transport: { target: "pino-pretty" } }),
  stream: async () => ({ stream: (await import("pino-pretty")).default() }),
};
const app = Fastify({ logger: await loggers[process.env.LOGGER]() });
app.get("/", async () => "ok");
await app.listen(process.env.BIND ? { port: 3000, host: process.env.BIND } : { port: 3000 });
