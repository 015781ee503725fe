/** How long Linux keeps trying, with its default settings. Source: tcp(7). */
import { type Micros, millisecond, second } from "../../core/base/units.ts";

/** For unacknowledged data: `tcp_retries2` is 15. */
export const dataTimeout: Micros = 925 * second;
/** `tcp_syn_retries` is 6. */
export const connectTimeout: Micros = 127 * second;
/** For the FIN of a socket that its process has closed: `tcp_orphan_retries` amounts to 8. */
export const orphanTimeout: Micros = 102 * second;
export const finInterval: Micros = 500 * millisecond;
const retransmitMin: Micros = 200 * millisecond;
const retransmitMax: Micros = 120 * second;

/** The interval between retransmissions doubles. @param silence how long the data has been unacknowledged. */
export function retransmitAfter(silence: Micros): Micros {
  return Math.min(retransmitMax, silence + retransmitMin);
}
