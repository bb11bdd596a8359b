import { type KeyOptions, noEffect, refused } from './key-definition.ts';

/* Why keys do nothing, or must keep their default. Spread into the options of a key. */

type Status = Pick<KeyOptions, 'status'>;

export const CONTROLLER_TIMEOUT: Status = {
  status: noEffect('a request to the controller ends by the timeout of what it is for'),
};
export const NO_GROWTH: Status = {
  status: noEffect('the time that a connection may take does not grow after failures'),
};
export const SYSTEM_BUFFERS: Status = {
  status: noEffect('the operating system sizes the buffers of sockets'),
};
export const INTERNAL: Status = {
  status: noEffect("it tunes the inner workings of Apache Kafka's own implementation"),
};
export const TURN: Status = {
  status: noEffect('the records of one turn of the event loop are written together'),
};
export const THREADS: Status = {
  status: noEffect('one event loop handles all requests; there is no pool of threads to size'),
};
export const NO_PURGATORY: Status = {
  status: noEffect('waiting requests are removed as soon as they complete; there is nothing to purge'),
};
export const METRICS: Status = {
  status: noEffect('metrics are published by metrics.listener, and not by Java classes'),
};
export const NO_MOVE_QUOTA: Status = {
  status: noEffect('replica.alter.log.dirs.io.max.bytes.per.second is kept by pauses, without samples'),
};
export const NO_TWO_PHASE_COMMIT: Status = {
  status: noEffect(
    'clients ask for it with a version of InitProducerId that may still change, and is not served',
  ),
};
export const STATE_PERSISTER: Status = {
  status: noEffect(
    'share coordinators keep the state; classes for the Java virtual machine cannot be loaded',
  ),
};
export const ONE_ASSIGNOR: Status = { status: noEffect('share groups have one assignor, simple') };
export const NO_JAVA = 'classes for the Java virtual machine cannot be loaded';
export const JAVA_CLASS: Status = { status: refused(NO_JAVA) };
