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
  ...pages,
];

function anchorsOf(file: string): string[] {
  return [...withoutCode(read(file)).matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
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

  it("are all listed in the README", () => {
    expect(pages.filter((page) => !read("README.md").includes(`](${page})`))).to.deep.equal([]);
  });
});
