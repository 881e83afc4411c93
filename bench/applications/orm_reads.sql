-- by primary key
SELECT `users`.`id`, `users`.`email`, `users`.`name`, `users`.`active`, `users`.`balance`, `users`.`settings`,
    `users`.`created_at` FROM `users` WHERE `users`.`id` = {user} LIMIT 21;

-- by a quoted id
select * from `posts` where `posts`.`id` = '{post}' and `posts`.`deleted_at` is null limit 1;

-- by a unique text
SELECT `users`.* FROM `users` WHERE `users`.`email` = 'user{user}@example.org' LIMIT 1;

-- with a trace comment
SELECT `posts`.* FROM `posts` WHERE `posts`.`id` = {post} LIMIT 1 /*traceparent='00-{number}-01'*/;

-- exists
SELECT 1 AS `a` FROM `posts` WHERE `posts`.`slug` = 'post-{post}' LIMIT 1;

-- session lookup
SELECT `sessions`.`payload` FROM `sessions` WHERE (`sessions`.`expires_at` > '{time}' AND `sessions`.`id` = 'key{user}') LIMIT 21;

-- count of children
SELECT COUNT(*) AS `__count` FROM `comments` WHERE `comments`.`post_id` = {post};

-- count for a paginator
select count(*) as aggregate from `posts` where `status` = 'draft' and `posts`.`deleted_at` is null;

-- page with authors
SELECT `posts`.`id`, `posts`.`title`, `posts`.`created_at`, `users`.`id`, `users`.`name` FROM `posts`
    INNER JOIN `users` ON (`posts`.`user_id` = `users`.`id`) WHERE `posts`.`status` = 'published'
    ORDER BY `posts`.`created_at` DESC LIMIT 20 OFFSET {tag};

-- next page by key
SELECT `posts`.`id`, `posts`.`title` FROM `posts` WHERE `posts`.`id` > {post} ORDER BY `posts`.`id` ASC LIMIT 20;

-- latest of one author
SELECT `posts`.* FROM `posts` WHERE `posts`.`user_id` = {user} AND `posts`.`status` = 'published'
    ORDER BY `posts`.`created_at` DESC LIMIT 10;

-- prefetch of children
SELECT `comments`.* FROM `comments` WHERE `comments`.`post_id` IN ({posts}) ORDER BY `comments`.`id`;

-- prefetch through a link table
SELECT (`post_tags`.`post_id`) AS `owner`, `tags`.`id`, `tags`.`name` FROM `tags`
    INNER JOIN `post_tags` ON (`tags`.`id` = `post_tags`.`tag_id`) WHERE `post_tags`.`post_id` IN ({posts}) ORDER BY 1, 3;

-- counts by a join
SELECT `posts`.`id`, `posts`.`title`, COUNT(`comments`.`id`) AS `n` FROM `posts`
    LEFT OUTER JOIN `comments` ON (`posts`.`id` = `comments`.`post_id`) WHERE `posts`.`user_id` = {user}
    GROUP BY `posts`.`id` ORDER BY `n` DESC, `posts`.`id`;

-- counts by a subquery
select `posts`.*, (select count(*) from `comments` where `posts`.`id` = `comments`.`post_id`) as `comments_count` from `posts`
    where `user_id` = {user} and exists (select * from `post_tags` where `posts`.`id` = `post_tags`.`post_id`) order by `id`;

-- autocomplete
SELECT `users`.`id`, `users`.`email` FROM `users` WHERE `users`.`email` LIKE 'user{tag}%' ORDER BY `users`.`email` LIMIT 10;

-- search
SELECT `users`.`id` FROM `users` WHERE LOWER(`users`.`name`) LIKE LOWER('%Name {user}%') ORDER BY `users`.`id` LIMIT 20;

-- JSON filter
select count(*) as aggregate from `users` where json_unquote(json_extract(`settings`, '$."theme"')) = 'theme{tag}';

-- monthly report
SELECT CAST(DATE_FORMAT(`posts`.`created_at`, '%Y-%m-01 00:00:00') AS DATETIME) AS `month`, SUM(`posts`.`views`) AS `total`
    FROM `posts` WHERE `posts`.`status` = 'draft' GROUP BY 1 ORDER BY 1;
