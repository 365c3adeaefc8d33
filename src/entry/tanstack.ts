/**
 * `dynamesh/tanstack`: a collection as a source of TanStack DB, for filters, joins and sorting on
 * the device.
 *
 * @packageDocumentation
 */
export { dynameshOptions } from '../bindings/tanstack/options.ts'
export type {
  Row,
  RowError,
  RowOptions,
  RowsConfig,
  RowsState,
  RowsUtils
} from '../bindings/tanstack/types.ts'
