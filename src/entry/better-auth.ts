/**
 * `dynamesh/better-auth`: the store as the database of Better Auth, for an app's accounts. It needs
 * the package `better-auth`.
 *
 * @packageDocumentation
 */
export {
  dynameshAdapter,
  type AccountsOptions,
  type AccountsServer
} from '../bindings/accounts/adapter.ts'
export { submitForm, type FormAnswer, type FormAuth } from '../bindings/accounts/forms.ts'
export { strictPasswords } from '../bindings/accounts/strict-passwords.ts'
