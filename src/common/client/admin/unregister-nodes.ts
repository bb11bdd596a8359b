import { UNREGISTER_BROKER } from '../../protocol/messages/64-unregister-broker.ts';
import { UNREGISTER_CONTROLLER } from '../../protocol/messages/94-unregister-controller.ts';
import { type ClusterClient, topLevel } from '../cluster/cluster-client.ts';

/** Removes the registration of a broker that is permanently stopped. */
export async function unregisterBroker(client: ClusterClient, id: number): Promise<void> {
  await client.ask(`unregister broker ${id}`, UNREGISTER_BROKER, { brokerId: id }, topLevel);
}

/** Removes the registration of a controller that is permanently stopped. */
export async function unregisterController(client: ClusterClient, id: number): Promise<void> {
  await client.ask(`unregister controller ${id}`, UNREGISTER_CONTROLLER, { controllerId: id }, topLevel);
}
