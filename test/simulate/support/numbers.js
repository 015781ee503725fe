/** A client that adds numbers to the list on host `a`, and then finds out which acknowledged ones are lost. */
export default async function numbers(sim) {
  const headers = { "content-type": "application/json" };
  const acknowledged = [];
  for (let n = 1; sim.faulty; n++, await sim.sleep(100)) {
    const request = {
      method: "POST",
      headers,
      body: JSON.stringify({ n }),
      signal: AbortSignal.timeout(500),
    };
    const response = await fetch("http://a/", request).catch(() => undefined);
    if (response?.ok) acknowledged.push(n);
  }
  for (;;) {
    await sim.sleep(1_000);
    const kept = await fetch("http://a/", { signal: AbortSignal.timeout(500) })
      .then((response) => response.json())
      .catch(() => undefined);
    if (Array.isArray(kept))
      return { acknowledged: acknowledged.length, lost: acknowledged.filter((n) => !kept.includes(n)) };
  }
}
