/**
 * `dynamesh/derive`: a back end keeps lists equal to a function of other lists.
 *
 * @packageDocumentation
 */
export { derive } from '../bindings/derive/derive.ts'
export type { Derivation, DerivedRow, DeriveOptions, Groups } from '../bindings/derive/types.ts'
