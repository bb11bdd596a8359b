/** A file of a log directory. */
export interface StoredFile {
  /** Relative to the log directory. */
  readonly path: string;
  read(): Buffer;
}

/** The contents of one log directory of a broker. */
export interface DiskListing {
  readonly broker: number;
  readonly root: string;
  /** The names of the directories in `root`. */
  readonly directories: readonly string[];
  readonly files: readonly StoredFile[];
}

const METADATA_LOG = '__cluster_metadata-0';
/* These lists do not come from the broker's code, so that a new kind of file that stays must be entered here. */
const FILE_OF_DISK =
  /^(meta\.properties|bootstrap\.checkpoint|used-log-dirs|\.lock(\..+)?|\.kafka_cleanshutdown|journal-\w+-(\d+|unbroken)|[a-z-]+-checkpoint)$/;
const FILE_OF_REPLICA =
  /^(\d{20}\.(log|index|timeindex|txnindex|snapshot)|partition\.metadata|\.(manifest|producers-\d+|journal-[\w-]+)\.deleted|[a-z-]+-checkpoint)$/;
/** A crash can leave the next content of a manifest or a checkpoint. It has no records, and the next write uses it again. */
const NEXT_CONTENT = /(?<=\.manifest\.deleted|-checkpoint)\.next$/;

/**
 * Describes each directory and file that no replica uses, and each replica without a directory. `placement` has the
 * brokers of each partition, by the name of its directory.
 */
export function unusedPaths(
  disks: readonly DiskListing[],
  placement: ReadonlyMap<string, readonly number[]>,
): string[] {
  const problems: string[] = [];
  const missing = new Set([...placement].flatMap(([name, ids]) => ids.map(id => `${name} of broker ${id}`)));
  for (const { broker, root, directories, files } of disks) {
    const replicas = new Set(directories.filter(name => missing.delete(`${name} of broker ${broker}`)));
    for (const name of directories) {
      if (!replicas.has(name) && name !== METADATA_LOG)
        problems.push(`broker ${broker} does not use the directory ${root}/${name}`);
    }
    const tokens = files.filter(({ path }) => path.includes('/.journal-'));
    for (const [name, found] of Map.groupBy(tokens, ({ path }) => path.split('/')[0]!))
      if (found.length > 1) problems.push(`broker ${broker} has ${found.length} tokens in ${root}/${name}`);
    for (const { path } of files) {
      const [first, ...rest] = path.replace(NEXT_CONTENT, '').split('/') as [string, ...string[]];
      const isUnused =
        rest.length === 0
          ? !FILE_OF_DISK.test(first)
          : replicas.has(first) && !FILE_OF_REPLICA.test(rest.join('/'));
      if (isUnused) problems.push(`broker ${broker} does not use the file ${root}/${path}`);
    }
  }
  return [...problems, ...Array.from(missing, replica => `the replica ${replica} has no directory`)];
}

/** Text for a key or a value that {@link deletedBytes} can find in an uncompressed batch. */
export function tracer(name: string): string {
  return `~[${name}]~`;
}

/** Describes each file that has one of the `deleted` tracers. */
export function deletedBytes(disks: readonly DiskListing[], deleted: ReadonlySet<string>): string[] {
  return disks.flatMap(({ broker, root, files }) =>
    files.flatMap(file => {
      const tracers = new Set(
        file
          .read()
          .toString('latin1')
          .match(/~\[[\w .-]+\]~/g),
      );
      const found = [...tracers].filter(each => deleted.has(each));
      if (found.length === 0) return [];
      return [`broker ${broker} has deleted data in ${root}/${file.path}: ${found.slice(0, 3).join(', ')}`];
    }),
  );
}
