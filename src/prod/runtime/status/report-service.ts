import { type handleUnaryCall, type Server, status } from "@grpc/grpc-js";
import { reportPath } from "./report.ts";

/**
 * Serves the report on a gRPC port. The message is the JSON text itself, as in the other protocols.
 * @param refusal returns why the client at an address may not read it.
 */
export function addReportService(
  server: Server,
  report: () => string,
  refusal: (peer: string) => string | undefined = () => undefined,
): void {
  const serve: handleUnaryCall<unknown, string> = (call, done) => {
    const details = refusal(call.getPeer());
    if (details === undefined) done(null, report());
    else done({ code: status.PERMISSION_DENIED, details });
  };
  server.register(reportPath, serve, (json: string) => Buffer.from(json), Boolean, "unary");
}
