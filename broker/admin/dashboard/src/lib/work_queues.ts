// The sessions in which work queues keep their jobs. Pure.

// The name of the queue whose jobs or dead letters are in the session with this client id.
export const queueOfSession = (id: string) => /^\$queue\/([^/]+)/.exec(id)?.[1];
