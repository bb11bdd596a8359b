import type { Disk } from '../../../common/runtime/runtime.ts';
import { isWithin } from '../layout.ts';

/** The mount points of a machine: those that are mounted, and those that `/etc/fstab` expects. */
export class Mounts {
  private readonly mounted: readonly string[];
  private readonly expected: readonly string[];

  /** Both texts have the format of `/etc/fstab`. */
  constructor(mounted: string, fstab: string) {
    this.mounted = mountPointsIn(mounted);
    this.expected = mountPointsIn(fstab);
  }

  static read(disk: Disk): Mounts {
    const fstab = disk.statSync('/etc/fstab') === undefined ? '' : disk.readFileSync('/etc/fstab').toString();
    return new Mounts(disk.readFileSync('/proc/self/mounts').toString(), fstab);
  }

  /** The mount point of the file system that holds `path`. */
  holding(path: string): string {
    const above = this.mounted.filter(point => isWithin(path, point));
    return above.reduce((longest, point) => (point.length > longest.length ? point : longest), '/');
  }

  /** A mount point above `path` that `/etc/fstab` or `alsoExpected` names, and where nothing is mounted. */
  missingAbove(path: string, alsoExpected: readonly string[] = []): string | undefined {
    return [...this.expected, ...alsoExpected].find(
      point => point !== '/' && isWithin(path, point) && !this.mounted.includes(point),
    );
  }
}

function mountPointsIn(table: string): string[] {
  return table.split('\n').flatMap(line => {
    const [source = '', point = ''] = line.trim().split(/\s+/);
    if (source.startsWith('#') || !point.startsWith('/')) return [];
    const plain = point.replace(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 8)),
    );
    return [plain.replace(/(?<=.)\/+$/, '')];
  });
}
