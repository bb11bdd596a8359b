import { ToolError } from '../../../common/base/tool-error.ts';
import { BUNDLE_SUFFIX } from '../bundle/bundle.ts';
import type { NodeContext } from '../node-context.ts';
import { FolderFiles } from './folder-files.ts';
import { FolderNode } from './folder-node.ts';
import { checkFinished, type NewFile, REVISIONS_FILE } from './secured-files.ts';

const NODE_FILE = /^node-(\d+)\.properties$/;

/** The directory that `security init` has written, with the administrator's edits. All commands share this reading. */
export class SecuredDirectory {
  readonly files: FolderFiles;
  /** The nodes that have a configuration in the directory, by ascending id. */
  readonly nodes: readonly FolderNode[];

  /** Throws {@link ToolError} if a configuration cannot be loaded. */
  constructor(files: FolderFiles) {
    this.files = files;
    const ids = files
      .names()
      .flatMap(name => NODE_FILE.exec(name)?.[1] ?? [])
      .map(Number);
    if (ids.length === 0) {
      throw new ToolError(
        `${files.path}: there is no node-ID.properties in it. Name the folder of the cluster with --directory`,
      );
    }
    this.nodes = ids.sort((a, b) => a - b).map(id => new FolderNode(files, id));
  }

  static read(context: NodeContext, path: string): SecuredDirectory {
    checkFinished(context, path);
    return new SecuredDirectory(new FolderFiles(context, path));
  }

  get brokers(): FolderNode[] {
    return this.nodes.filter(({ config }) => config.processRoles.has('broker'));
  }

  get controllers(): FolderNode[] {
    return this.nodes.filter(({ config }) => config.processRoles.has('controller'));
  }

  /** Whether the machines are installed from bundles, which must then follow each change. */
  get hasBundles(): boolean {
    return this.files.names().some(name => name.endsWith(BUNDLE_SUFFIX) || name === REVISIONS_FILE);
  }

  /** The directory as it will be when `more` is written too. */
  with(more: readonly NewFile[]): SecuredDirectory {
    const { context, path, pending } = this.files;
    return new SecuredDirectory(new FolderFiles(context, path, [...pending, ...more]));
  }
}
