/**
 * `dynamesh/derive`: a back end keeps lists equal to a function of other lists.
 *
 * @packageDocumentation
 */
export { derive } from '../app/derive/derive.ts'
export type { Derivation, DerivedRow, DeriveOptions, ScopeNames } from '../app/derive/types.ts'
