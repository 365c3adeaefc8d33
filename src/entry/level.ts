/**
 * `dynamesh/level`: an `abstract-level` database on one list of a cluster, for modules that were
 * written for LevelDB.
 */
// The declarations of `abstract-level` use the types of Node.js, and do not ask for them.
/// <reference types="node" preserve="true" />
export { DynameshLevel, type DynameshLevelOptions } from '../integrations/level/level-database.ts'
