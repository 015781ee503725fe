// Prints results of the parts of Node's library that call native code.
const assert = require("node:assert");
const crypto = require("node:crypto");
const { Readable } = require("node:stream");
const { text } = require("node:stream/consumers");
const { promisify } = require("node:util");
const v8 = require("node:v8");
const zlib = require("node:zlib");

const { log } = console;
const failure = async (run) => {
  try {
    await run();
  } catch (error) {
    log(error.code, error instanceof Error, error instanceof TypeError);
  }
};

async function main() {
  const digest = crypto.createHash("sha256").update("x").digest();
  assert.deepStrictEqual(digest, Buffer.from(digest.toString("hex"), "hex"));
  log(digest, Buffer.isBuffer(digest), digest instanceof Uint8Array, digest.constructor === Buffer);
  log(await Promise.resolve("ab").then(Buffer.from), atob("YQ=="), new Blob(["a", digest]).size);
  log((await promisify(crypto.pbkdf2)("a", "b", 2, 4, "sha1")).toString("hex"));
  log(crypto.createHmac("sha1", crypto.createSecretKey(digest)).update("y").digest("hex"));
  log(crypto.randomUUID().length, (await promisify(crypto.randomBytes)(5)).length, crypto.randomInt(1));
  log(Buffer.from(await globalThis.crypto.subtle.digest("SHA-1", digest)).toString("hex"));
  const hmac = await crypto.subtle.importKey("raw", digest, { name: "HMAC", hash: "SHA-256" }, false, [
    "sign",
  ]);
  log(Buffer.from(await crypto.subtle.sign("HMAC", hmac, digest)).toString("hex"));
  const der = Buffer.concat([Buffer.from("302e020100300506032b657004220420", "hex"), digest]);
  log(
    crypto
      .sign(null, digest, crypto.createPrivateKey({ key: der, format: "der", type: "pkcs8" }))
      .toString("hex"),
  );

  log(
    (
      await text(
        Readable.from(["a".repeat(1e5), "b"])
          .pipe(zlib.createGzip())
          .pipe(zlib.createGunzip()),
      )
    ).length,
  );
  log(String(await promisify(zlib.brotliDecompress)(zlib.brotliCompressSync("brotli"))));
  await failure(() => promisify(zlib.gunzip)("not gzip"));
  await failure(() => new URL("no scheme"));
  await failure(() => Buffer.from(1));

  const value = {
    list: [1, { at: new Date(0) }],
    map: new Map([[{}, new Set([[]])]]),
    error: new RangeError("r"),
  };
  assert.deepStrictEqual(structuredClone(value), value);
  assert.deepStrictEqual(v8.deserialize(v8.serialize(value)), value);
  const response = new Response("body");
  log(
    await response.clone().text(),
    await (await response.blob()).text(),
    new TextDecoder().decode(digest).length,
  );
  log(new WebAssembly.Memory({ initial: 1 }).buffer instanceof ArrayBuffer, typeof Symbol.dispose);
  log(new Intl.DateTimeFormat("en", { year: "numeric" }).format() === String(new Date().getFullYear()));
  log(Object.getOwnPropertyNames(globalThis).sort().join(" "));
  log(Object.keys(require("node:os").userInfo()), typeof require("node:os").userInfo().username);
  for (const name of require("node:module").builtinModules)
    if (!/^(node:|_|sys|punycode|wasi|repl|inspector|trace_events|domain)/.test(name)) require(name);
  const domain = require("node:domain").create();
  domain.on("error", ({ message }) => log(message));
  domain.run(() => Promise.resolve().then(() => setTimeout(assert.fail, 1, "caught by a domain")));
}
void main();
