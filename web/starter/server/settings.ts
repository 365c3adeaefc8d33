/** The settings of the app server, from the environment. */
const { env } = process

export const isDevelopment = process.argv.includes('--dev')
if (isDevelopment && env['NODE_ENV'] === 'production')
  throw new Error('In development, anybody may log in as a sample user. Run "npm start" instead.')
env['NODE_ENV'] ||= isDevelopment ? 'development' : 'production'

export const port = Number(env['PORT'] || 3000)
export const host = env['HOST'] || '127.0.0.1'
/** This folder has all that the app stores. */
export const data = env['DATA'] || 'data'
/** The proxies that may say who a visitor is. `startServer` believes the same ones. */
export const proxies = ['loopback', ...(env['DYNAMESH_PROXIES']?.match(/[^,\s]+/g) ?? [])]

const url = env['APP_URL'] || `http://localhost:${port}`
if (!/^https?:\/\/[^/]+\/?$/.test(url))
  throw new Error('Set APP_URL to the address that users open, such as https://tasks.example.')
export const { origin } = new URL(url)
