import * as fs from 'node:fs';
import { readProc } from './processes.ts';

/**
 * - `local`: one kernel at a time mounts it.
 * - `network`: machines share it, and its locks.
 * - `guest`: a folder that a virtual machine has from its host. Locks stay in the virtual machine.
 * - `unknown`: machines may share it without its locks.
 */
export type FileSystemKind = 'local' | 'network' | 'guest' | 'unknown';

const DISK_TYPES = /^(ext[234]|xfs|btrfs|zfs|f2fs|bcachefs|jfs|reiserfs|ubifs|vfat|exfat|ntfs3?|fuseblk)$/;
const DISKLESS_TYPES = /^(tmpfs|ramfs|rootfs|overlay|aufs|ecryptfs|fuse\.(fuse-overlayfs|mergerfs|shfs))$/;
const NETWORK_TYPES = /^(nfs4?|cifs|smb3|ceph|gfs2|gpfs|fuse\.(glusterfs|ceph-fuse))$/;
const GUEST_TYPES = /^(virtiofs|9p|drvfs|vboxsf|prl_fs|fakeowner|fuse\.(grpcfuse|osxfs|vmhgfs-fuse))$/;
const LOCAL_LOCK_OPTIONS = /\b(nolock|local_lock=(all|posix)|nobrl|localflocks)\b/;

export function fileSystemKindOf(directory: string): FileSystemKind {
  try {
    const path = fs.realpathSync.native(directory);
    // The real path of a network drive begins with its server.
    if (process.platform === 'win32') return path.startsWith('\\\\') ? 'unknown' : 'local';
    if (process.platform === 'linux') return kindOfMount(path);
    // macOS gives its types no fixed numbers, but it boots from a local disk.
    return fs.statfsSync(path).type === fs.statfsSync('/').type ? 'local' : 'unknown';
  } catch {
    return 'unknown';
  }
}

function kindOfMount(path: string): FileSystemKind {
  let mount = { point: '', type: '', options: '' };
  for (const line of readProc('self/mounts').split('\n')) {
    const [, escaped, type = '', options = ''] = line.split(' ');
    const point = escaped
      ?.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8)))
      .replace(/\/?$/, '/');
    if (point !== undefined && `${path}/`.startsWith(point) && point.length >= mount.point.length)
      mount = { point, type, options };
  }
  if (DISK_TYPES.test(mount.type) || DISKLESS_TYPES.test(mount.type)) return 'local';
  if (NETWORK_TYPES.test(mount.type) && !LOCAL_LOCK_OPTIONS.test(mount.options)) return 'network';
  return GUEST_TYPES.test(mount.type) ? 'guest' : 'unknown';
}
