/** Values by absolute path. Finding the values at or below a path takes no longer when there are many others. */
export class PathIndex<Value extends object> {
  /** For each path its values, and its children that lead to more. */
  private readonly entries = new Map<string, Set<Value | string>>();

  add(path: string, entry: Value | string): void {
    const entries = this.entries.get(path);
    if (entries !== undefined) {
      entries.add(entry);
      return;
    }
    this.entries.set(path, new Set([entry]));
    if (path !== '') this.add(parentOf(path), path);
  }

  /** Returns whether `entry` was there. */
  delete(path: string, entry: Value | string): boolean {
    const entries = this.entries.get(path);
    if (entries?.delete(entry) !== true) return false;
    if (entries.size === 0) {
      this.entries.delete(path);
      this.delete(parentOf(path), path);
    }
    return true;
  }

  atOrBelow(path: string): Value[] {
    const entries = [...(this.entries.get(path) ?? [])];
    return entries.flatMap(entry => (typeof entry === 'string' ? this.atOrBelow(entry) : [entry]));
  }
}

function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}
