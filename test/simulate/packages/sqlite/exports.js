import * as sqlite from "node:sqlite";

for (const [name, value] of Object.entries(sqlite).filter(([name]) => name in sqlite.default)) {
  const { name: own, prototype = {} } = value;
  const methods = Object.entries(Object.getOwnPropertyDescriptors(prototype)).filter(
    ([, { value }]) => value,
  );
  console.log(name, own, ...(name === "backup" ? [] : methods.map(([method]) => method).sort()));
}
