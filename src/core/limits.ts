/**
 * Every bound of the system, by name. Each says what happens when it is reached.
 *
 * A bound that is part of the wire contract (marked *wire*) is the same for all peers of a cluster;
 * the others may be tightened by options where the option's documentation says so.
 *
 * They stand in two files because a bundler loads a file whole, and a page should draw before it
 * has the bounds of the engine.
 */
export * from './limits/page.ts'
export * from './limits/engine.ts'
