import { readFile, rename, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

async function save(file, contents) {
  await writeFile(`${file}.tmp`, contents);
  await rename(`${file}.tmp`, file);
}

createServer(async (request, response) => {
  const file = `note-${encodeURIComponent(request.url.slice(1))}`;
  try {
    if (request.method === "GET") return response.end(await readFile(file));
    await save(file, await text(request));
    console.log(`saved ${file}`);
    response.end();
  } catch (error) {
    response.writeHead(error.code === "ENOENT" ? 404 : 500).end();
  }
}).listen(8080);
