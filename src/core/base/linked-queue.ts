/** An item's position in a `LinkedQueue`. */
export interface Queued<Item> {
  readonly item: Item;
}

interface Node<Item> extends Queued<Item> {
  previous: Node<Item> | undefined;
  next: Node<Item> | undefined;
  /** Undefined once the item has left its queue. */
  owner: LinkedQueue<Item> | undefined;
}

/** A queue from which any item can be removed in constant time. */
export class LinkedQueue<Item> {
  size = 0;
  private head: Node<Item> | undefined;
  private tail: Node<Item> | undefined;

  get first(): Item | undefined {
    return this.head?.item;
  }

  push(item: Item): Queued<Item> {
    return this.insert(item, this.tail, undefined);
  }

  unshift(item: Item): Queued<Item> {
    return this.insert(item, undefined, this.head);
  }

  shift(): Item | undefined {
    const { head } = this;
    if (head !== undefined) this.remove(head);
    return head?.item;
  }

  /** @returns false if the item is no longer in this queue. */
  remove(position: Queued<Item>): boolean {
    const node = position as Node<Item>;
    const { previous, next, owner } = node;
    if (owner !== this) return false;
    if (previous === undefined) this.head = next;
    else previous.next = next;
    if (next === undefined) this.tail = previous;
    else next.previous = previous;
    node.previous = undefined;
    node.next = undefined;
    node.owner = undefined;
    this.size -= 1;
    return true;
  }

  find(matches: (item: Item) => boolean): Queued<Item> | undefined {
    let node = this.head;
    while (node !== undefined && !matches(node.item)) node = node.next;
    return node;
  }

  /** Removes the items that match. @returns them in order. */
  take(matches: (item: Item) => boolean): Item[] {
    const taken: Item[] = [];
    for (let node = this.head; node !== undefined;) {
      const { item, next } = node;
      if (matches(item) && this.remove(node)) taken.push(item);
      node = next;
    }
    return taken;
  }

  *[Symbol.iterator](): Generator<Item> {
    for (let node = this.head; node !== undefined; node = node.next) yield node.item;
  }

  private insert(item: Item, previous: Node<Item> | undefined, next: Node<Item> | undefined): Node<Item> {
    const node = { item, previous, next, owner: this };
    if (previous === undefined) this.head = node;
    else previous.next = node;
    if (next === undefined) this.tail = node;
    else next.previous = node;
    this.size += 1;
    return node;
  }
}
