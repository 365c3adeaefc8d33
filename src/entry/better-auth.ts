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
} from '../integrations/better-auth/adapter.ts'
export { submitForm, type FormAnswer, type FormAuth } from '../integrations/better-auth/forms.ts'
export { strictPasswords } from '../integrations/better-auth/strict-passwords.ts'
