import { Errors, KafkaError } from '../../../common/protocol/errors.ts';
import type { Authorizer } from '../../access/authorizer.ts';
import type { NodeServices } from '../services/node-services.ts';

/** Returns the authorizer of the node. Throws SECURITY_DISABLED if none is configured. */
export function checkAuthorizer({ authorizer }: Pick<NodeServices, 'authorizer'>): Authorizer {
  if (authorizer !== undefined) return authorizer;
  throw new KafkaError(
    Errors.SECURITY_DISABLED,
    'no authorizer is configured: ACLs have no effect without authorizer.class.name',
  );
}
