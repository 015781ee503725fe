// The answer is "ok" only if the HTTP module was instrumented.
const api = require("@opentelemetry/api");
const { NodeSDK } = require("@opentelemetry/sdk-node");
const { OTLPTraceExporter } = require("@opentelemetry/exporter-trace-otlp-http");
const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");
new NodeSDK({
  traceExporter: new OTLPTraceExporter({ url: `http://${process.env.API}:8080/v1/traces` }),
  instrumentations: [new HttpInstrumentation()],
}).start();
require("express")()
  .get("/", (_request, response) => {
    const span = api.trace.getActiveSpan();
    response.send(span ? `ok ${span.spanContext().traceId}` : "no span");
  })
  .listen(3000);
