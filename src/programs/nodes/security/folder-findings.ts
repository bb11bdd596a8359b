import type { FolderNode } from './folder-node.ts';

/** The outcome of the checks of a secured directory. Each line names the file that it concerns. */
export class FolderFindings {
  /** The reasons why a node would not start, or would not be reached. */
  readonly problems: string[] = [];
  readonly warnings: string[] = [];

  refuse(node: FolderNode, message: string): void {
    this.add(true, node, message);
  }

  warn(node: FolderNode, message: string): void {
    this.add(false, node, message);
  }

  add(isProblem: boolean, node: FolderNode, message: string): void {
    const lines = isProblem ? this.problems : this.warnings;
    const line = `${node.configuration}: ${node.withOwnPaths(message)}`;
    if (!lines.includes(line)) lines.push(line);
  }
}
