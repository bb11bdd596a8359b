import type { Logger } from '../../common/base/logger.ts';
import type { MetadataDelta } from '../metadata/image/metadata-delta.ts';
import type { MetadataImage } from '../metadata/image/metadata-image.ts';
import type { MetadataPublisher } from '../metadata/loader/metadata-publisher.ts';
import { metadataVersionSupports } from '../metadata/metadata-version.ts';
import { Errors, errorName } from '../../common/protocol/errors.ts';
import {
  CONTROLLER_REGISTRATION,
  type ControllerRegistrationRequest,
} from '../../common/protocol/messages/70-controller-registration.ts';
import type { Runtime, Timer } from '../../common/runtime/runtime.ts';
import type { BrokerToControllerChannel } from '../channels/controller/broker-to-controller-channel.ts';

const SEND_TIMEOUT_MS = 30_000;
const RETRY_MS = 1_000;

/**
 * Registers this controller, so that other nodes can read its addresses and supported features from the metadata. Sends
 * the registration whenever the metadata lacks that of this process, if `metadata.version` supports such registrations.
 */
export class ControllerRegistrationManager implements MetadataPublisher {
  readonly name = 'controller-registration';
  private readonly runtime: Runtime;
  private readonly logger: Logger;
  private readonly channel: BrokerToControllerChannel;
  private readonly registration: ControllerRegistrationRequest;
  private readonly mayRegister: () => boolean;
  private wanted = false;
  private inFlight = false;
  private timer: Timer | undefined;
  private closed = false;

  constructor(
    runtime: Runtime,
    logger: Logger,
    channel: BrokerToControllerChannel,
    registration: ControllerRegistrationRequest,
    mayRegister = (): boolean => true,
  ) {
    this.runtime = runtime;
    this.logger = logger.child('controller-registration');
    this.channel = channel;
    this.registration = registration;
    this.mayRegister = mayRegister;
  }

  onMetadataUpdate(_delta: MetadataDelta, { cluster, features }: MetadataImage): void {
    const { controllerId, incarnationId } = this.registration;
    this.wanted =
      metadataVersionSupports.controllerRegistration(features.metadataVersion) &&
      cluster.controllers.get(controllerId)?.incarnationId !== incarnationId;
    this.send();
  }

  close(): void {
    this.closed = true;
    this.timer?.cancel();
  }

  private send(): void {
    if (!this.wanted || this.inFlight || this.closed) return;
    this.timer?.cancel();
    if (!this.mayRegister()) {
      this.sent();
      return;
    }
    this.inFlight = true;
    this.channel.send(CONTROLLER_REGISTRATION, this.registration, { timeoutMs: SEND_TIMEOUT_MS }).then(
      ({ errorCode, errorMessage }) => {
        if (errorCode === Errors.NONE) this.logger.debug('registered this controller');
        else
          this.logger.warn('the registration was refused', { error: errorMessage ?? errorName(errorCode) });
        this.sent();
      },
      (error: unknown) => {
        if (!this.closed) this.logger.warn('could not register this controller', { reason: String(error) });
        this.sent();
      },
    );
  }

  /** Starts to wait for the registration in the metadata. If it does not appear in time, it is sent again. */
  private sent(): void {
    this.inFlight = false;
    if (!this.closed) this.timer = this.runtime.timers.after(RETRY_MS, () => this.send());
  }
}
