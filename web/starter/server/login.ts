/** The login in production. `npm start` refuses to run until you have written it. */
import type { Login } from './app.ts'

export function createLogin(): Login {
  throw new Error(
    'There is no login yet. Write server/login.ts, as ' +
      'node_modules/dynamesh/docs/guides/passwords.md shows.'
  )
}
