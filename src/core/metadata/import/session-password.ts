const secret = 0xb3415c00n;
/** The constants of `java.util.Random`, a linear congruential generator of 48 bits. */
const [multiplier, increment] = [0x5_deec_e66dn, 11n];

/** The password that Apache ZooKeeper gave a session. It derives it from the id, and does not store it. */
export function apachePassword(session: bigint): Uint8Array {
  const password = new Uint8Array(16);
  const view = new DataView(password.buffer);
  let state = BigInt.asUintN(48, session ^ secret ^ multiplier);
  for (let at = 0; at < password.length; at += 4) {
    state = BigInt.asUintN(48, state * multiplier + increment);
    view.setUint32(at, Number(state >> 16n), true);
  }
  return password;
}
