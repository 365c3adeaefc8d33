/**
 * The way to the code that migrates rows. It is a file of its own, so that a page can provide it
 * before the engine has loaded.
 */
import { MigrationCode } from '../../core/migration-code.ts'
import type * as Migration from './migration/migration.ts'

export const rowMigration: MigrationCode<typeof Migration> = new MigrationCode()
