import { LogError } from "../../core/base/errors.ts";
import { internalError } from "../../core/node/client-service.ts";
import { isFatal } from "../../core/wire/containment.ts";

/**
 * Runs a part of a gRPC call, so that an exception fails that call alone.
 * @param fail ends the call: with a LogError that was thrown, which is a refusal, or with an unknown outcome.
 * @param report receives every other exception.
 */
export function guardCall(
  run: () => void,
  fail: (fault: LogError) => void,
  report: (error: unknown) => void,
): void {
  try {
    run();
  } catch (error) {
    if (isFatal(error)) {
      // grpc-js would catch it, and the process would go on with broken state.
      return process.nextTick(() => {
        throw error;
      });
    }
    if (error instanceof LogError) return fail(error);
    report(error);
    fail(internalError());
  }
}
