/**
 * `dynamesh/agree`: compare-and-set on one key, for unique names, bookings and numbers.
 *
 * @packageDocumentation
 */
export { agree, type AgreeOptions } from '../app/agree/agree.ts'
