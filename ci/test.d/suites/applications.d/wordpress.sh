# shellcheck shell=bash
cat - settings.php >install.php <<<'<?php'
cat >>install.php <<'PHP'
define('ABSPATH', '/usr/share/wordpress/');
define('WP_INSTALLING', true);
define('WP_DEBUG', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('WP_SITEURL', 'http://localhost');
$table_prefix = 'wp_';
function wp_mail() {}
require ABSPATH . 'wp-settings.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

wp_install('Blog', 'operator', 'operator@example.com', false, '', 'secret');
wp_insert_post(['post_title' => 'A new keyboard', 'post_status' => 'publish']);
// The installer first looks for its tables.
$errors = array_filter($EZSQL_ERROR ?? [], fn($error) => !str_contains($error['error_str'], "doesn't exist"));
print_r($errors);
echo "\nerrors: ", count($errors), ', found: ', (new WP_Query(['s' => 'keyboard']))->found_posts, "\n";
PHP
php -d "$(tr -d ' ' <settings.ini)" install.php | tee output
grep -qx 'errors: 0, found: 1' output
