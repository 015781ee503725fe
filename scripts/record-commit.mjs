// Records the commit in dist/version.json. It is not compiled into the code, so a new commit changes no other file.
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import * as path from "node:path";

/** `git archive` fills this in (see .gitattributes). npm downloads such an archive for a URL on GitHub or GitLab. */
const archivedCommit = "$Format:%H$";

function findCommit(root) {
  // Without this check, git would report the commit of a repository that merely contains the sources.
  const head = fs.existsSync(path.join(root, ".git"))
    ? spawnSync("git", ["rev-parse", "HEAD"], { cwd: root, encoding: "utf8" }).stdout?.trim()
    : undefined;
  const found = [head, archivedCommit, process.env.SOURCE_COMMIT].find((text) =>
    /^[0-9a-f]{7,64}$/.test(text),
  );
  return found?.slice(0, 7) ?? "";
}

export function recordCommit(root) {
  const file = path.join(root, "dist/version.json");
  const text = `${JSON.stringify({ commit: findCommit(root) })}\n`;
  try {
    if (!fs.existsSync(file) || fs.readFileSync(file, "utf8") !== text) fs.writeFileSync(file, text);
  } catch (error) {
    // A built checkout may be read-only.
    if (!["EACCES", "EPERM", "EROFS"].includes(error.code)) throw error;
  }
}
