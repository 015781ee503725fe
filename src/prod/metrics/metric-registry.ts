import { Counter, Gauge, Registry } from "prom-client";
import type { DurationHistogram } from "./counters.ts";

type Labels = { readonly [label: string]: string };
type Collect = (add: (value: number, labels?: Labels) => void) => void | Promise<void>;

/** Metrics whose values are collected at scrape time. The library only renders them. */
export class MetricRegistry extends Registry {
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
  histogram(
    name: string,
    help: string,
    collect: (add: (durations: DurationHistogram, labels?: Labels) => void) => void,
  ): void {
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
    type Registered = Parameters<Registry["registerMetric"]>[0];
    this.registerMetric({ name, get, reset: () => undefined } as unknown as Registered);
  }
}
