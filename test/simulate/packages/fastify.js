// Fastify with its logger and a schema, in front of the host `store`.
import Fastify from "fastify";

async function forward({ method, body }) {
  const headers = { "content-type": "application/json" };
  const response = await fetch("http://store/", { method, headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`the store responded with ${response.status}`);
  return response.json();
}

const schema = { body: { type: "object", properties: { n: { type: "integer" } } } };
const app = Fastify({ logger: true }).post("/", { schema }, forward).get("/", forward);
await app.listen({ host: "0.0.0.0", port: 80 });
