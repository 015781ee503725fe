import { LogError } from "../../../core/base/errors.ts";
import { internalError } from "../../../core/node/client-service.ts";
import { isFatal } from "../../../core/wire/containment.ts";

/**
 * Runs part of a gRPC call, so that an exception fails only that call.
 * @param fail ends the call, with the LogError that was thrown or else with an unknown outcome.
 * @param report receives every exception that is not a LogError.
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
      // Rethrow outside the call: grpc-js would catch it, and the process would continue with broken state.
      return process.nextTick(() => {
        throw error;
      });
    }
    if (error instanceof LogError) return fail(error);
    report(error);
    fail(internalError());
  }
}
