// A list of numbers behind express, in a file that is synced before each response.
const fs = require("node:fs");
const express = require("express");

const fd = fs.openSync("numbers", "a+");
fs.fsyncSync(fs.openSync(".", "r"));
const numbers = (fs.readFileSync("numbers", "utf8").match(/\d+(?=\n)/g) ?? []).map(Number);
express()
  .use(express.json())
  .post("/", ({ body: { n } }, response) => {
    fs.writeSync(fd, `${n}\n`.padStart(16));
    fs.fsync(fd, (error) => (error ? process.exit(1) : response.json(numbers.push(n))));
  })
  .get("/", (_, response) => response.json(numbers))
  .listen(80);
