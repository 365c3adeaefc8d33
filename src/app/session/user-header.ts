/**
 * A page names the user that it shows in each request. Another tab may have logged in as somebody
 * else, and Ada's page must not get Ben's ticket, or upload her photo under his login.
 */
export const userHeader = 'dynamesh-user'
