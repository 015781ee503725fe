import * as fs from "node:fs";
import { version } from "./version.ts";

function readCommit(): string {
  try {
    const { commit } = JSON.parse(fs.readFileSync(new URL("../../../version.json", import.meta.url), "utf8"));
    return /^[0-9a-f]{7,64}$/.test(commit) ? commit : "";
  } catch {
    return ""; // A bundle does not include the file.
  }
}

/** The abbreviated commit, which the build records in `dist/version.json`. Empty if it is not known. */
export const commit: string = readCommit();

/** Such as `0.4.0+1a2b3c4`: in semantic versioning, the commit is build metadata. */
export const fullVersion: string = commit === "" ? version : `${version}+${commit}`;
