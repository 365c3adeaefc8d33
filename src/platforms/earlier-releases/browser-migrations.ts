/**
 * A member's code with the migrations of the first format, which had no clients. They share much
 * code. Otherwise a bundler would make that code several small files, which every page has to fetch.
 */
export * from '../browser/browser-member.ts'
export * as firstDatabase from '../../adapters/indexeddb/earlier-releases/first-database.ts'
export * as migration from '../../store/engine/disk/earlier-releases/migration/migration.ts'
