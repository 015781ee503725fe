import * as fs from "node:fs";
import * as path from "node:path";
import { expect } from "chai";
import { projectRoot, sourcesUnder } from "./support/sources.ts";

const read = (file: string): string => fs.readFileSync(path.join(projectRoot, file), "utf8");
const withoutCode = (text: string): string => text.replace(/^ *```[\s\S]*?^ *```/gm, "");
const pages = sourcesUnder("docs", (name) => name.endsWith(".md")).map((source) => source.path);
const documents = [
  "README.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
  "scenarios/README.md",
  "examples/simulate/README.md",
  ...pages,
];

const anchorOf = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\w -]/g, "")
    .replaceAll(" ", "-");

function anchorsOf(file: string): string[] {
  return [...withoutCode(read(file)).matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) => anchorOf(heading));
}

describe("the documents", () => {
  it("link only to files and headings that exist", () => {
    const broken: string[] = [];
    for (const document of documents)
      for (const [link, name, anchor] of withoutCode(read(document)).matchAll(
        /\]\(([^):#]*)(?:#(.*?))?\)/g,
      )) {
        const file = name ? path.join(path.dirname(document), name) : document;
        const exists = fs.existsSync(path.join(projectRoot, file));
        if (!exists || (anchor && !anchorsOf(file).includes(anchor))) broken.push(`${document}: ${link}`);
      }
    expect(broken).to.deep.equal([]);
  });

  it("name only source files that exist", () => {
    const files = ["src", "tools", "test", "bench", "examples", "scenarios"].flatMap((folder) =>
      fs
        .readdirSync(path.join(projectRoot, folder), { recursive: true, encoding: "utf8" })
        .filter((file) => file.endsWith(".ts"))
        .map((file) => `/${folder}/${file.split(path.sep).join("/")}`),
    );
    const missing = documents.flatMap((document) =>
      [...withoutCode(read(document)).matchAll(/`([\w/.-]+\.ts)`/g)]
        .filter(([, name]) => !files.some((file) => file.endsWith(`/${name}`)))
        .map(([, name]) => `${document}: ${name}`),
    );
    expect(missing).to.deep.equal([]);
  });

  it("include every page and section that a source file, a message or an alert names", () => {
    const folders = ["src", "tools", "scripts", "scenarios", "bench", "examples", "bin", "conf", "deploy"];
    const sources = [...folders, "test/mutants"].flatMap((folder) =>
      sourcesUnder(folder, (name) => !name.endsWith(".md")),
    );
    const mention = /(?:"([^"\n]+)" in )?\b(docs\/[\w/-]+\.(?:md|svg|png))(?:#([\w-]+))?/g;
    const mentions = sources.flatMap((source) =>
      [...read(source.path).matchAll(mention)].map(([text, heading, page = "", anchor]) => {
        const section = heading === undefined ? anchor : anchorOf(heading);
        const exists = fs.existsSync(path.join(projectRoot, page));
        return {
          where: `${source.path}: ${text}`,
          isBroken: !exists || (section && !anchorsOf(page).includes(section)),
        };
      }),
    );
    expect(mentions).to.have.length.above(100);
    expect(mentions.filter(({ isBroken }) => isBroken).map(({ where }) => where)).to.deep.equal([]);
  });

  it("name past releases only in the changelog and on the upgrade page", () => {
    const generated = ["api", "commands", "configuration"].map((name) => `docs/reference/${name}.md`);
    const written = pages.filter((page) => ![...generated, "docs/operate/upgrade.md"].includes(page));
    const release =
      /\b(?:release|version|of|runs?|up to|from|before|quorumlog) 0\.[1-5](?:\.0)?\b(?![.\d]\d| ?(?:%|m?s\b|to\b))/;
    expect(["README.md", ...written].filter((page) => release.test(read(page)))).to.deep.equal([]);
  });

  it("are all listed in the README", () => {
    expect(pages.filter((page) => !read("README.md").includes(`](${page})`))).to.deep.equal([]);
  });
});
