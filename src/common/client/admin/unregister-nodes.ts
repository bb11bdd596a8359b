import {
  UnregisterBrokerRequest,
  UnregisterBrokerResponse,
} from '../../protocol/messages/64-unregister-broker.ts';
import {
  UnregisterControllerRequest,
  UnregisterControllerResponse,
} from '../../protocol/messages/94-unregister-controller.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';

/** Removes the registration of a broker that is permanently stopped. */
export async function unregisterBroker(client: ClusterClient, id: number): Promise<void> {
  await client.ask(
    `unregister broker ${id}`,
    { request: UnregisterBrokerRequest, response: UnregisterBrokerResponse },
    { brokerId: id },
    topLevel,
  );
}

/** Removes the registration of a controller that is permanently stopped. */
export async function unregisterController(client: ClusterClient, id: number): Promise<void> {
  await client.ask(
    `unregister controller ${id}`,
    { request: UnregisterControllerRequest, response: UnregisterControllerResponse },
    { controllerId: id },
    topLevel,
  );
}
