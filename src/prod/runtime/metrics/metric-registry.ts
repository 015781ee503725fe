import { required } from "../../../core/base/assert.ts";
import type { DurationHistogram } from "./counters.ts";
import { metricSections } from "./metric-table.ts";
import { Counter, Gauge, Registry } from "./prometheus-client.ts";

type Labels = { readonly [label: string]: string };
type Collect = (add: (value: number, labels?: Labels) => void) => void | Promise<void>;
type CollectDurations = (add: (durations: DurationHistogram, labels?: Labels) => void) => void;

/**
 * Metrics whose values are collected at scrape time. The library only renders them. `value`, `collect` and
 * `durations` add a metric of the table. The other methods also serve programs that embed a server.
 */
export class MetricRegistry extends Registry {
  /** The library prints `Nan`, but the exposition format says `NaN`. */
  override async metrics(): Promise<string> {
    return (await super.metrics()).replace(/ Nan$/gm, " NaN");
  }

  /** A gauge or counter without labels. */
  value(name: string, read: () => number): void {
    this.collect(name, (add) => add(read()));
  }

  /** A gauge or counter with any number of values. */
  collect(name: string, collect: Collect): void {
    const { type, help, labels } = definitionOf(name);
    if (type === "counter") this.counter(name, help, labels, collect);
    else this.gauge(name, help, labels, collect);
  }

  durations(name: string, collect: CollectDurations): void {
    this.histogram(name, definitionOf(name).help, collect);
  }

  gauge(name: string, help: string, labelNames: string[], collect: Collect): void {
    const registers = [this];
    new Gauge({
      name,
      help,
      labelNames,
      registers,
      async collect() {
        this.reset();
        // Otherwise an unlabelled gauge without a value would be reported as 0.
        if (labelNames.length === 0) this.remove();
        await collect((value, labels = {}) => this.set(labels, value));
      },
    });
  }

  counter(name: string, help: string, labelNames: string[], collect: Collect): void {
    const registers = [this];
    new Counter({
      name,
      help,
      labelNames,
      registers,
      async collect() {
        this.reset();
        await collect((value, labels = {}) => this.inc(labels, value));
      },
    });
  }

  /** The library's histogram takes individual observations, but ours are already bucketed. */
  histogram(name: string, help: string, collect: CollectDurations): void {
    const get = async () => {
      const values: { labels: Labels; value: number; metricName: string }[] = [];
      collect((durations, labels = {}) => {
        for (const { le, count } of durations.cumulative())
          values.push({ labels: { ...labels, le }, value: count, metricName: `${name}_bucket` });
        values.push({ labels, value: durations.sum, metricName: `${name}_sum` });
        values.push({ labels, value: durations.count, metricName: `${name}_count` });
      });
      return { name, help, type: "histogram", aggregator: "sum", values };
    };
    type Registered = Parameters<MetricRegistry["registerMetric"]>[0];
    this.registerMetric({ name, get, reset: () => undefined } as unknown as Registered);
  }
}

function definitionOf(name: string): { type: string; help: string; labels: string[] } {
  const found = Object.values(metricSections)
    .flat()
    .find(([defined]) => defined === name);
  const [, type, labels, meaning] = required(found, "every metric is in the table");
  const help = meaning.replace(/\[([^\]]+)\]\([^)]+\)/g, "$1").replaceAll("`", "");
  return { type, help, labels: [...labels] };
}
