from django.core.paginator import Paginator
from django.db import DataError, IntegrityError
from django.middleware.csrf import rotate_token
from django.shortcuts import redirect, render
from django.views.decorators.http import require_POST

from blog.forms import LogInForm, PostForm, SignUpForm
from blog.models import Post


def index(request):
    posts = Post.objects.order_by("-published", "-id").values("title", "text", "published", "author__name")
    return render(request, "blog/index.html", {"posts": Paginator(posts, 50).get_page(request.GET.get("page"))})


def sign_up(request):
    form = SignUpForm(request.POST or None)
    if form.is_valid():
        try:
            return begin_session(request, form.save())
        except IntegrityError:
            form.add_error("name", "This name has just been taken.")
        except DataError:  # a HASHED column refuses a hash, and the mask "<secret>"
            form.add_error("password", "Choose another password.")
    return render(request, "blog/form.html", {"form": form, "action": "Sign up"})


def log_in(request):
    form = LogInForm(request.POST or None)
    if form.is_valid():
        return begin_session(request, form.author)
    return render(request, "blog/form.html", {"form": form, "action": "Log in"})


def begin_session(request, author):
    request.session.cycle_key()
    rotate_token(request)  # a form that the previous author left open must not publish as this one
    request.session.update({"author_id": author.pk, "name": author.name})
    return redirect("index")


@require_POST
def log_out(request):
    request.session.flush()
    return redirect("index")


def write(request):
    author_id = request.session.get("author_id")
    if author_id is None and not request.POST:
        return redirect("log_in")
    form = PostForm(request.POST or None, instance=Post(author_id=author_id))
    if author_id is None:
        form.add_error(None, "You are logged out, so this post was not published. Copy your text, then log in.")
    if form.is_valid():
        form.save()
        return redirect("index")
    return render(request, "blog/form.html", {"form": form, "action": "Publish"})
