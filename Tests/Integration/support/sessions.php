<?php
// A page that counts the visits of a session, for PHP's built-in web server. It answers with the new count.
// PHP reports a missing lock and a failed write only as notices and warnings, so each of these fails the request.

set_error_handler(fn (int $level, string $message) => throw new ErrorException($message));

try {
    session_start();
} catch (Throwable $fault) {
    http_response_code(503);
    exit("not counted: {$fault->getMessage()}");
}
try {
    $visits = $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    session_write_close();
    echo $visits;
} catch (Throwable $fault) {
    http_response_code(500);
    echo "perhaps counted: {$fault->getMessage()}";
}
