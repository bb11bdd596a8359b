interface Node<V> {
  /** The part of the key that this node adds to that of its parent. */
  label: string;
  value: V | undefined;
  /** By the first UTF-16 unit of their labels. */
  children: Map<number, Node<V>> | undefined;
}

/**
 * Values by string, with the look-up that prefixed ACLs need: all values whose key a name begins with. The keys form a
 * radix tree, so that a look-up takes as many steps as there are branches along the name, however many keys there are.
 */
export class PrefixTree<V> {
  private readonly root: Node<V> = { label: '', value: undefined, children: undefined };

  get(key: string): V | undefined {
    return this.pathTo(key)?.at(-1)?.value;
  }

  set(key: string, value: V): void {
    let node = this.root;
    let at = 0;
    while (at < key.length) {
      const unit = key.charCodeAt(at);
      const child = node.children?.get(unit);
      if (child === undefined) {
        const leaf = { label: key.slice(at), value, children: undefined };
        node.children ??= new Map();
        node.children.set(unit, leaf);
        return;
      }
      const common = commonLength(child.label, key, at);
      node = common === child.label.length ? child : split(node, child, common);
      at += common;
    }
    node.value = value;
  }

  delete(key: string): void {
    const path = this.pathTo(key);
    const node = path?.at(-1);
    if (path === undefined || node === undefined) return;
    node.value = undefined;
    if (node === this.root) return;
    const parent = path.at(-2)!;
    if (node.children === undefined) {
      parent.children!.delete(node.label.charCodeAt(0));
      if (parent.children!.size === 0) parent.children = undefined;
      if (parent !== this.root) joinWithOnlyChild(parent);
    } else {
      joinWithOnlyChild(node);
    }
  }

  /** The values of all keys that `name` begins with, `name` itself among them; the shortest key first. */
  prefixesOf(name: string): readonly V[] {
    const found: V[] = [];
    let node: Node<V> | undefined = this.root;
    let at = 0;
    while (node !== undefined) {
      if (node.value !== undefined) found.push(node.value);
      node = node.children?.get(name.charCodeAt(at));
      if (node === undefined || !name.startsWith(node.label, at)) break;
      at += node.label.length;
    }
    return found;
  }

  /** The nodes from the root to that of `key`; `undefined` if there is none. */
  private pathTo(key: string): Node<V>[] | undefined {
    const path = [this.root];
    for (let at = 0; at < key.length;) {
      const child = path.at(-1)!.children?.get(key.charCodeAt(at));
      if (child === undefined || !key.startsWith(child.label, at)) return undefined;
      path.push(child);
      at += child.label.length;
    }
    return path;
  }
}

/** The length of the common prefix of `label` and `key.slice(at)`. */
function commonLength(label: string, key: string, at: number): number {
  let length = 0;
  while (length < label.length && label.charCodeAt(length) === key.charCodeAt(at + length)) length++;
  return length;
}

/** Puts a node between `parent` and `child` that has the first `length` units of the label of `child`. */
function split<V>(parent: Node<V>, child: Node<V>, length: number): Node<V> {
  const between: Node<V> = { label: child.label.slice(0, length), value: undefined, children: new Map() };
  parent.children!.set(child.label.charCodeAt(0), between);
  child.label = child.label.slice(length);
  between.children!.set(child.label.charCodeAt(0), child);
  return between;
}

/** Merges a node that has no value with its only child. */
function joinWithOnlyChild<V>(node: Node<V>): void {
  if (node.value !== undefined || node.children?.size !== 1) return;
  const [child] = node.children.values();
  node.label += child!.label;
  node.value = child!.value;
  node.children = child!.children;
}
