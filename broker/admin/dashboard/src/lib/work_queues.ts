// The sessions in which work queues and streams keep their messages. Pure.

// The name of the queue whose jobs or dead letters are in the session with this client id.
export const queueOfSession = (id: string) => /^\$queue\/([^/]+)/.exec(id)?.[1];

export const streamOfSession = (id: string) => /^\$stream\/([^/]+)/.exec(id)?.[1];
