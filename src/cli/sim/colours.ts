import pc from "picocolors";

const wanted = process.env["FORCE_COLOR"] !== undefined || process.stdout.isTTY === true;

/** Colours on a terminal, or if FORCE_COLOR is set. Files and pipes get plain text, even in CI. */
export const colours: ReturnType<typeof pc.createColors> = pc.createColors(pc.isColorSupported && wanted);
