// Assembles src/prod/platform/ports/crc.wat into crc-module.ts. The bytes are in a module because a bundler does not copy data
// files. With --check it only compares.
import * as fs from "node:fs";
import loadWabt from "wabt";

const source = new URL("../src/prod/platform/ports/crc.wat", import.meta.url);
const target = new URL("../src/prod/platform/ports/crc-module.ts", import.meta.url);

const parsed = (await loadWabt()).parseWat("crc.wat", fs.readFileSync(source, "utf8"));
parsed.validate();
const base64 = Buffer.from(parsed.toBinary({}).buffer).toString("base64");
const text = `// Generated from crc.wat by scripts/assemble-crc.mjs. Do not edit.
export const crcModuleBase64: string =
  "${base64}";
`;
if (!process.argv.includes("--check")) fs.writeFileSync(target, text);
else if (fs.readFileSync(target, "utf8") !== text)
  throw new Error("crc-module.ts differs from crc.wat; run `node scripts/assemble-crc.mjs`");
