/** The errors that the simulation raises in the server's place. */
import type { Report } from "../messages.ts";
import type { TimeoutName } from "../sql/timeouts.ts";

export const canceled: Report = { C: "57014", M: "canceling statement due to user request" };
export const terminated: Report = { C: "57P01", M: "terminating connection due to administrator command" };
export const tooManyConnections: Report = { C: "53300", M: "sorry, too many clients already" };
export const startingUp: Report = { C: "57P03", M: "the database system is starting up" };
export const shuttingDown: Report = { C: "57P03", M: "the database system is shutting down" };

export const timeoutErrors: Readonly<Record<TimeoutName, Report>> = {
  statement_timeout: { C: "57014", M: "canceling statement due to statement timeout" },
  lock_timeout: { C: "55P03", M: "canceling statement due to lock timeout" },
  deadlock_timeout: { C: "40P01", M: "deadlock detected" },
  idle_in_transaction_session_timeout: {
    C: "25P03",
    M: "terminating connection due to idle-in-transaction timeout",
  },
  idle_session_timeout: { C: "57P05", M: "terminating connection due to idle-session timeout" },
  transaction_timeout: { C: "25P04", M: "terminating connection due to transaction timeout" },
  client_connection_check_interval: { C: "08006", M: "connection to client lost" },
};
