/* The names and places on a machine that was installed from the package and a bundle. */

export const SERVICE = 'odradek';
export const SERVICE_USER = 'odradek';
/** The working directory of the service, and the mount point of its disk. */
export const STATE_DIRECTORY = '/var/lib/odradek';
/** The directory of a machine that holds the files of its bundle. */
export const KEY_DIRECTORY = '/etc/odradek';
export const CONFIGURATION_FILE = 'server.properties';
export const CONFIGURATION_PATH = `${KEY_DIRECTORY}/${CONFIGURATION_FILE}`;
/** The bundle that was installed last. */
export const INSTALLED_BUNDLE = `${KEY_DIRECTORY}/node.bundle`;
const DROP_INS = `/etc/systemd/system/${SERVICE}.service.d`;
export const DROP_IN = `${DROP_INS}/install.conf`;
/** The drop-in with which the service runs several brokers. */
export const HOST_FILE = 'host.conf';
/** The unit hides these directories from the service. */
const HIDDEN = ['/home', '/root', '/run/user', '/tmp', '/var/tmp'];

export const PORTS = { clients: 9092, controllers: 9093, metrics: 9404 } as const;

/** With this key a replaced controller takes the place of its predecessor among the voters. */
export const AUTO_JOIN = 'controller.quorum.auto.join.enable';

/** The path on a machine of the bundle's file `name`. */
export function installedPath(name: string): string {
  return `${name === HOST_FILE ? DROP_INS : KEY_DIRECTORY}/${name}`;
}

/** The directory above `path` that the service cannot see, if there is one. */
export function hiddenAbove(path: string): string | undefined {
  return HIDDEN.find(each => isWithin(path, each));
}

/** Whether `path` is `directory`, or lies below it. */
export function isWithin(path: string, directory: string): boolean {
  return directory === '/' || `${path}/`.startsWith(`${directory}/`);
}
