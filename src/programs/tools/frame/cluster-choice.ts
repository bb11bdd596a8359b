import { DEFAULT_BOOTSTRAP_SERVER } from '../../../common/client/connection/bootstrap-servers.ts';
import type { NamedCluster } from '../../diagnosis/suggest.ts';
import { contextNamed, readContexts } from './contexts.ts';
import { type ToolContext, ToolError } from './tool-context.ts';

/** The options of commands that ask a cluster. `command()` completes their values with {@link chooseCluster}. */
export const ADMIN_OPTIONS = {
  'bootstrap-server': {
    alias: 'b',
    type: 'string',
    describe: 'Bootstrap servers, as a comma-separated list of host:port',
    defaultDescription: `those of the context, or ${DEFAULT_BOOTSTRAP_SERVER}`,
  },
  'command-config': {
    type: 'string',
    describe: "Properties file of Kafka's clients: security.protocol, ssl.*, sasl.*",
  },
  context: {
    type: 'string',
    describe: "The cluster and the login by their name: see 'odradek context'",
    defaultDescription: 'the current one, unless -b is given',
  },
} as const;

/** The values of {@link ADMIN_OPTIONS}, as they were typed. */
export interface ClusterOptions {
  readonly bootstrapServer?: string | undefined;
  readonly commandConfig?: string | undefined;
  readonly context?: string | undefined;
}

export interface ChosenCluster extends NamedCluster {
  /** A line that names the cluster, if its address was neither typed nor is the default. */
  readonly clusterNotice?: string | undefined;
  /** The login was chosen for this command, but the cluster was not. */
  readonly isLoginApart?: boolean;
}

/**
 * Completes the options. The first of these names the cluster: `--context`, `-b`, ODRADEK_BOOTSTRAP_SERVER,
 * ODRADEK_CONTEXT, the current context. So a context's login never goes to another address, unless both are typed.
 */
export function chooseCluster(context: ToolContext, given: ClusterOptions): ChosenCluster {
  const { ODRADEK_BOOTSTRAP_SERVER, ODRADEK_COMMAND_CONFIG, ODRADEK_CONTEXT } = context.environment;
  // An unset shell variable in `--context "$NAME"` must not lead to the current context.
  if (given.context === '') throw new ToolError('--context: the name is empty');
  const commandConfig = given.commandConfig ?? (ODRADEK_COMMAND_CONFIG || undefined);
  if (given.context === undefined && given.bootstrapServer !== undefined)
    return { bootstrapServer: given.bootstrapServer, commandConfig };
  if (given.context === undefined && ODRADEK_BOOTSTRAP_SERVER) {
    const clusterNotice = `Cluster: ${ODRADEK_BOOTSTRAP_SERVER} (from ODRADEK_BOOTSTRAP_SERVER)`;
    return {
      bootstrapServer: ODRADEK_BOOTSTRAP_SERVER,
      commandConfig,
      clusterNotice,
      isLoginApart: given.commandConfig !== undefined,
    };
  }
  const contexts = readContexts(context);
  const name = given.context ?? (ODRADEK_CONTEXT || contexts.current);
  if (name === undefined)
    return { bootstrapServer: DEFAULT_BOOTSTRAP_SERVER, commandConfig, isDefault: true };
  const named = contextNamed(contexts, name);
  const bootstrapServer = given.bootstrapServer ?? named.bootstrapServer;
  const login = (given.context === undefined ? commandConfig : given.commandConfig) ?? named.commandConfig;
  const isWhole = bootstrapServer === named.bootstrapServer && login === named.commandConfig;
  const otherLogin = login === named.commandConfig ? '' : `, with ${login}`;
  return {
    bootstrapServer,
    commandConfig: login,
    contextName: isWhole ? name : undefined,
    isLoginApart: given.context === undefined && login !== named.commandConfig,
    clusterNotice: `Context: ${name} (${bootstrapServer}${otherLogin})`,
  };
}
