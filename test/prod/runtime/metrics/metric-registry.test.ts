import { expect } from "chai";
import { DurationHistogram } from "#prod/runtime/metrics/counters";
import { MetricRegistry } from "#prod/runtime/metrics/metric-registry";

describe("the Prometheus page", () => {
  it("spells NaN as the exposition format does", async () => {
    const registry = new MetricRegistry();
    registry.gauge("lacking", "Unknown for now", [], (add) => add(Number.NaN));
    expect(await registry.metrics()).to.match(/^lacking NaN$/m);
  });

  it("collects each metric on every scrape, and writes its help, its type and a line for each value", async () => {
    const registry = new MetricRegistry();
    let asked = 0;
    registry.gauge("connections", "Open ones", [], (add) => add(++asked));
    registry.counter("refusals_total", "By code", ["group", "code"], async (add) => {
      add(2, { code: "full", group: "g0" });
      add(1e21, { code: 'a "quote",\na \\', group: "g0" });
    });
    registry.gauge("unknown", "Nothing is known\nyet", [], () => undefined);
    const page = (connections: number): string => `# HELP connections Open ones
# TYPE connections gauge
connections ${connections}

# HELP refusals_total By code
# TYPE refusals_total counter
refusals_total{code="full",group="g0"} 2
refusals_total{code="a \\"quote\\",\\na \\\\",group="g0"} 1e+21

# HELP unknown Nothing is known\\nyet
# TYPE unknown gauge
`;
    expect(await registry.metrics()).to.equal(page(1));
    expect(await registry.metrics()).to.equal(page(2));
  });

  it("takes the type and a plain help text from the table", async () => {
    const registry = new MetricRegistry();
    registry.value("quorumlog_broker_disk_full", () => 1);
    expect((await registry.metrics()).split("\n")).to.deep.equal([
      "# HELP quorumlog_broker_disk_full 1 while the disk is too full for sends.",
      "# TYPE quorumlog_broker_disk_full gauge",
      "quorumlog_broker_disk_full 1",
      "",
    ]);
    expect(() => registry.value("quorumlog_unknown", () => 1)).to.throw("every metric is in the table");
  });

  it("writes a histogram with its bounds, its sum and its count", async () => {
    const registry = new MetricRegistry();
    const durations = new DurationHistogram();
    for (const seconds of [0.0001, 0.5, 60]) durations.observe(seconds);
    registry.histogram("sync_seconds", "Time of one", (add) => add(durations, { group: "g0" }));
    const lines = (await registry.metrics()).split("\n");
    expect(lines.slice(0, 3)).to.deep.equal([
      "# HELP sync_seconds Time of one",
      "# TYPE sync_seconds histogram",
      'sync_seconds_bucket{group="g0",le="0.0001"} 1',
    ]);
    expect(lines.slice(-4)).to.deep.equal([
      'sync_seconds_bucket{group="g0",le="+Inf"} 3',
      'sync_seconds_sum{group="g0"} 60.5001',
      'sync_seconds_count{group="g0"} 3',
      "",
    ]);
  });
});
