/**
 * `dynamesh/core` as its budget counts it: every export but the deprecated table `limits`, which
 * this one hides.
 */
export * from '../../src/entry/core.ts'
export const limits = undefined
