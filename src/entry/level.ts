/** `dynamesh/level`: an `abstract-level` database on one list of a cluster, for modules that were written for LevelDB. */
export { DynameshLevel, type DynameshLevelOptions } from '../bindings/level/level-database.ts'
