<?php
// Debian's Laravel components and php-lock against a node: php frameworks.php PORT phpredis|predis
// A failed assertion ends the program with an error.

foreach (['Illuminate/Cache', 'Illuminate/Redis', 'Illuminate/Session', 'Malkusch/Lock', 'Predis'] as $library) {
    require_once "$library/autoload.php";
}

[, $port, $driver] = $argv;
$server = ['host' => '127.0.0.1', 'port' => (int) $port];
// As in a new application, but with the cache in 16 instead of 1. Locks and sessions are in database 0.
$redis = new Illuminate\Redis\RedisManager(null, $driver, [
    'options' => ['prefix' => "{$driver}_database_"],
    'default' => $server + ['database' => 0],
    'cache' => $server + ['database' => 16],
]);
$store = (new Illuminate\Cache\RedisStore($redis, 'cache', 'cache'))->setLockConnection('default');
$cache = new Illuminate\Cache\Repository($store);
$sessions = new Illuminate\Session\CacheBasedSessionHandler(
    new Illuminate\Cache\Repository(new Illuminate\Cache\RedisStore($redis, 'cache', 'default')), 120);

assert($cache->add('user', ['name' => 'Ada'], 600) && !$cache->add('user', 'other', 600));
assert($cache->get('user') === ['name' => 'Ada']);
$cache->putMany(['a' => 'x', 'b' => 'y'], 600);
assert($cache->many(['a', 'b', 'c']) === ['a' => 'x', 'b' => 'y', 'c' => null]);

$limiter = new Illuminate\Cache\RateLimiter($cache);
assert([$limiter->hit('login', 600), $limiter->hit('login', 600)] === [1, 2]);
assert($limiter->tooManyAttempts('login', 2));

$lock = $store->lock('report', 600);
assert($lock->get());
$session = new Illuminate\Session\Store('session', $sessions);
$session->start();
$session->put('user', 7);
$session->save();

// What `artisan cache:clear` does. The lock and the session must survive it.
assert($cache->clear() && $cache->get('user') === null);

$resumed = new Illuminate\Session\Store('session', $sessions, $session->getId());
$resumed->start();
assert($resumed->get('user') === 7);
$rival = $store->lock('report', 600);
assert(!$rival->get() && !$rival->release());
assert($lock->release() && $rival->get());

$clients = [$redis->connection('cache')->client()];
$mutex = $driver === 'predis'
    ? new malkusch\lock\mutex\PredisMutex($clients, 'mutex', 30)
    : new malkusch\lock\mutex\PHPRedisMutex($clients, 'mutex', 30);
assert([$mutex->synchronized(fn () => 1), $mutex->synchronized(fn () => 2)] === [1, 2]);

echo 'passed';
