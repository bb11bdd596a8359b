/** Where the records of an append come from. */
export type AppendOrigin = 'client' | 'coordinator' | 'raftLeader' | 'replication';
