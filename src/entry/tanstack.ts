/**
 * `dynamesh/tanstack`: a collection as a source of TanStack DB, for filters, joins and sorting on
 * the device.
 *
 * @packageDocumentation
 */
export { dynameshOptions } from '../integrations/tanstack/options.ts'
export type {
  Row,
  RowError,
  RowOptions,
  RowsConfig,
  RowsState,
  RowsUtils
} from '../integrations/tanstack/types.ts'
