import { schedule } from './lib/tribe'

export async function register() {
  if (process.env.VERCEL_ENV !== 'production') return
  await schedule('nightly', '0 3 * * *', 'report', null, { timeZone: 'Europe/Brussels' }).catch(console.error)
}
