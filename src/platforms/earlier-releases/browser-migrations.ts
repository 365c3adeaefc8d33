/**
 * One lazily loaded chunk with a member's engine and the migrations from the first stored format.
 * That format had no clients, so only members migrate. The three modules share much code. If they
 * were imported separately, a bundler would split it into small files that every page has to fetch.
 */
export * from '../browser/browser-member.ts'
export * as firstDatabase from '../../adapters/indexeddb/earlier-releases/first-database.ts'
export * as migration from '../../store/engine/disk/earlier-releases/migration/migration.ts'
