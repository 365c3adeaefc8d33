/**
 * How the code that rebuilds a database of the first format is loaded. A page loads this file
 * before the engine.
 */
import { MigrationCode } from '../../../dynamo/core/earlier-releases/migration-code.ts'
import type * as Rebuilding from './first-database.ts'

export const rebuilding: MigrationCode<typeof Rebuilding> = new MigrationCode()
