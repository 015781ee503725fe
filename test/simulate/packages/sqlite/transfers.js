/** @returns the transfers that bank.js has acknowledged. */
export default async function client(sim) {
  const history = sim.history();
  await sim.clients(3, ({ id }) => history.add(id, (signal) => fetch(`http://app/${id}`, { signal })));
  await sim.retry((signal) => fetch("http://app/last", { signal }));
  if (sim.data?.crash) await sim.crash("app", sim.data.crash);
  return [...history.operations.filter(({ outcome }) => outcome === "ok").map(({ key }) => key), "last"];
}
