import type { GroupId } from "../../../core/base/brand.ts";
import { groupId } from "../../../core/base/brand.ts";
import { QuorumlogError } from "../../../core/base/errors.ts";
import { type Task, wait } from "../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../core/base/units.ts";
import { Client } from "../../../core/client/client.ts";
import { clientConfig } from "../../../core/client/client-config.ts";
import type { Network } from "../../../core/io/network.ts";
import { pause } from "../../../core/io/pause.ts";
import { JobsClient, jobsClientLimits } from "../../../core/jobs/client/jobs-client.ts";
import type { Reply, Texts } from "../../../core/jobs/client/reply.ts";
import type { Denied, WriteArgument, WriteName, WriteResult } from "../../../core/jobs/format/calls.ts";
import type { CallTexts } from "../../../core/jobs/format/command.ts";
import type { ReadArgument, ReadName, ReadResult } from "../../../core/jobs/format/queries.ts";
import type { ClientHost, MachineAddress } from "../../engine/scenario.ts";

export const jobsGroup: GroupId = groupId("jobs");

export interface Answer<T> {
  readonly result: T;
  readonly texts: Texts;
}

export interface SessionOptions {
  readonly peers: readonly MachineAddress[];
  readonly network?: Network;
  /** Without one, the calls outlast any outage, like those of a worker. */
  readonly timeout?: Micros;
}

/** A `JobsClient` for tasks. */
export class JobSession {
  readonly host: ClientHost;
  readonly log: Client;
  private readonly client: JobsClient;

  constructor(host: ClientHost, { peers, network = host.network, timeout }: SessionOptions) {
    this.host = host;
    const config = clientConfig({ ...jobsClientLimits, group: jobsGroup, peers, name: host.name });
    this.log = new Client(config, { ...host, network });
    const onOutage = timeout === undefined ? () => undefined : undefined;
    this.client = new JobsClient(this.log, host.clock, { timeout: timeout ?? 10 * second, onOutage });
  }

  get nowMs(): number {
    return Math.floor(this.host.clock.wall() / millisecond);
  }

  write<Name extends WriteName>(
    name: Name,
    queue: string,
    argument: WriteArgument<Name>,
    texts?: CallTexts,
  ): Task<Answer<WriteResult<Name> | Denied>> {
    return this.call((reply) => this.client.write({ name, queue, argument, texts }, reply));
  }

  read<Name extends ReadName>(
    name: Name,
    queue: string,
    argument: ReadArgument<Name>,
  ): Task<Answer<ReadResult<Name>>> {
    return this.call((reply) => this.client.read(name, queue, argument, reply));
  }

  await<Name extends "work" | "events">(
    call: readonly [Name, string, ReadArgument<Name>],
    span: Micros,
  ): Task<Answer<ReadResult<Name>>> {
    return this.call((reply) => this.client.wait(call, span, reply));
  }

  private call<T>(start: (reply: Reply<T>) => void): Task<Answer<T>> {
    return wait<Answer<T>>((done) =>
      start((error, result, texts) => {
        this.host.process.conditions?.runHandler();
        done(error, { result, texts });
      }),
    );
  }

  pause(span: Micros): Task<void> {
    return pause(this.host.clock, span);
  }

  close(): void {
    this.client.close(() => undefined);
  }
}

/** @returns the error if the task fails with one that faults may cause. */
export function* attempt<T>(task: Task<T>): Task<T | QuorumlogError> {
  try {
    return yield* task;
  } catch (error) {
    if (!(error instanceof QuorumlogError)) throw error;
    return error;
  }
}
