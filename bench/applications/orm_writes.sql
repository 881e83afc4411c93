-- insert with JSON and a unique key
insert into `users` (`email`, `name`, `active`, `balance`, `settings`)
    values ('new{number}@example.org', 'New {number}', 1, '0.00', '{{"theme": "dark"}}');

-- insert with two foreign keys
INSERT INTO `comments` (`post_id`, `user_id`, `body`, `created_at`) VALUES ({post}, {user}, 'Comment {number}', NOW(6));

-- insert with RETURNING
INSERT INTO `posts` (`user_id`, `slug`, `title`, `body`, `status`, `views`, `created_at`, `deleted_at`)
    VALUES ({user}, 'new-{number}', 'Title', 'Body', 'draft', 0, '{time}', NULL) RETURNING `posts`.`id`;

-- insert of 50 rows
INSERT INTO `comments` (`post_id`, `user_id`, `body`, `created_at`) VALUES {comments};

-- add links
INSERT IGNORE INTO `post_tags` (`post_id`, `tag_id`) VALUES ({post}, {tag}), ({post}, 100);

-- upsert
INSERT INTO `sessions` (`id`, `payload`, `expires_at`) VALUES ('key{user}', 'payload {number}', '{time}')
    ON DUPLICATE KEY UPDATE `payload` = VALUES(`payload`), `expires_at` = VALUES(`expires_at`);

-- save all columns
UPDATE `posts` SET `user_id` = {user}, `slug` = 'post-{post}', `title` = 'Title {number}', `body` = 'Edited', `status` = 'draft',
    `views` = {tag}, `created_at` = '{time}', `deleted_at` = NULL WHERE `posts`.`id` = {post};

-- increment a counter
UPDATE `posts` SET `views` = (`posts`.`views` + 1) WHERE `posts`.`id` = {post};

-- change a JSON member
update `users` set `settings` = json_set(`settings`, '$."theme"', 'new{number}') where `id` = {user};

-- soft delete of 20 rows
UPDATE `posts` SET `deleted_at` = '{time}' WHERE `posts`.`id` IN ({posts});

-- transaction with a locking read
BEGIN;
SELECT `users`.`balance` FROM `users` WHERE `users`.`id` = {user} LIMIT 21 FOR UPDATE;
SAVEPOINT `s1_x{number}`;
UPDATE `users` SET `balance` = (`users`.`balance` - 1.25) WHERE `users`.`id` = {user};
RELEASE SAVEPOINT `s1_x{number}`;
COMMIT;

-- delete with cascades
DELETE FROM `posts` WHERE `posts`.`id` IN ({post});
