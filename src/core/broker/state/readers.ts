const none: ReadonlyMap<string, number> = new Map();

function link(relation: Map<string, Map<string, number>>, from: string, to: string, queues: number): void {
  const known = relation.get(from) ?? new Map<string, number>();
  relation.set(from, known.set(to, Math.max(queues, known.get(to) ?? 0)));
}

function unlink(relation: Map<string, Map<string, number>>, from: string, to: string): void {
  const known = relation.get(from);
  known?.delete(to);
  if (known?.size === 0) relation.delete(from);
}

/**
 * Which consumer groups have offsets or deliveries on which topics, so that no request scans them all. It is
 * derived from those tables. Each pair has a number above that of every queue with an offset.
 */
export class Readers {
  private readonly byTopic = new Map<string, Map<string, number>>();
  private readonly byGroup = new Map<string, Map<string, number>>();

  add(group: string, topic: string, queues = 0): void {
    link(this.byTopic, topic, group, queues);
    link(this.byGroup, group, topic, queues);
  }

  remove(group: string, topic: string): void {
    unlink(this.byTopic, topic, group);
    unlink(this.byGroup, group, topic);
  }

  groupsOf(topic: string): ReadonlyMap<string, number> {
    return this.byTopic.get(topic) ?? none;
  }

  topicsOf(group: string): ReadonlyMap<string, number> {
    return this.byGroup.get(group) ?? none;
  }

  groups(): Iterable<string> {
    return this.byGroup.keys();
  }

  clear(): void {
    this.byTopic.clear();
    this.byGroup.clear();
  }
}
