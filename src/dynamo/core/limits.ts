/**
 * Every limit of the system, by name. Each says what happens when it is reached.
 *
 * A limit that is part of the wire contract (marked *wire*) is the same for all peers of a cluster;
 * the others may be tightened by options where the option's documentation says so.
 *
 * There are three files, because a bundler puts a whole file into the first script that needs one
 * of its limits.
 */
export * from './limits/calls.ts'
export * from './limits/engine.ts'
export * from './limits/members.ts'
