import { CONFIGURATION_FILE, KEY_DIRECTORY } from '../security/bundle.ts';

/* The names and places on a machine that was installed from the package and a bundle. */

export const SERVICE = 'odradek';
export const SERVICE_USER = 'odradek';
/** The working directory of the service, and the mount point of its disk. */
export const STATE_DIRECTORY = '/var/lib/odradek';
export const CONFIGURATION_PATH = `${KEY_DIRECTORY}/${CONFIGURATION_FILE}`;
/** The bundle that was installed last. */
export const INSTALLED_BUNDLE = `${KEY_DIRECTORY}/node.bundle`;
export const DROP_IN = `/etc/systemd/system/${SERVICE}.service.d/install.conf`;

export const PORTS = { clients: 9092, controllers: 9093, metrics: 9404 } as const;

/** With this key a replaced controller takes the place of its predecessor among the voters. */
export const AUTO_JOIN = 'controller.quorum.auto.join.enable';
